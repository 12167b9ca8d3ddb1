/**
 * `prepare.js package | next-package | plain | shop | containers`: makes a Debian package or a root file system, and
 * prints its path. Suites that start at the same time would otherwise each make their own.
 */

import { ensureNextPackage } from './next-package.ts'
import { ensurePackage } from './package-cache.ts'
import { streamProgress } from './progress.ts'
import { ensureRootfs, isRootfsKind } from './root.ts'

async function prepare(what = ''): Promise<string | undefined> {
  if (what === 'package') return (await ensurePackage(process.env, '0.1.0')).find((file) => file.endsWith('.deb'))
  if (what === 'next-package') return (await ensureNextPackage(process.env)).find((file) => file.endsWith('.deb'))
  if (isRootfsKind(what)) return await ensureRootfs(process.env, streamProgress(process.stderr), undefined, what)
  throw new Error(`"${what}" is neither a package nor a kind of root file system`)
}

process.stdout.write(`${await prepare(process.argv[2])}\n`)
