/** What each browser library adds to a page, and how much code fleetctl reads at its start. Neither has a limit. */
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { brotliCompressSync } from 'node:zlib'
import { browserLibraries, bundleForBrowser } from '@cluster/testing/support/browser-bundle'
import type { BenchContext } from '../bench.ts'
import { table } from '../table.ts'

const kilobytes = (bytes: number): string => `${(bytes / 1000).toFixed(1)} kB`

/** Runs the program that its first argument names, and writes the bytes of all loaded files to descriptor 3. */
const probe = `const { statSync, writeSync } = require('node:fs')
process.on('exit', () => writeSync(3, String(Object.keys(require.cache).reduce((sum, file) => sum + statSync(file).size, 0))))
require(process.argv[1])`

/** The report as Markdown. */
export async function reportSizes({ root }: BenchContext): Promise<string> {
  const libraries = browserLibraries.map(async (name) => {
    const script = Buffer.from(await bundleForBrowser(`export * from '${name}'`))
    return [`\`${name}\``, kilobytes(script.length), kilobytes(brotliCompressSync(script).length)]
  })
  const commands = ['--version', 'list-units'].map((word) => {
    const args = ['--eval', probe, '--', join(root, 'apps/fleetctl/dist/fleetctl.cjs'), word]
    // The command has loaded its code before it finds that this endpoint refuses it.
    const env = { FLEETCTL_ENDPOINT: 'http://127.0.0.1:1' }
    const { output } = spawnSync(process.execPath, args, { env, stdio: ['ignore', 'ignore', 'ignore', 'pipe'] })
    return [`\`fleetctl ${word}\``, kilobytes(Number(output[3]))]
  })
  return [
    table(['library, with all its exports', 'minified', 'brotli'], await Promise.all(libraries)),
    table(['command', 'code loaded'], commands),
  ].join('\n\n')
}
