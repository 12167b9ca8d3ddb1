/**
 * The package to which the suite `upgrade` upgrades: the built programs, with one row in the table of cluster features.
 * The row goes into a copy of the bundles, so the shipped programs need no switch for it. The cluster version of fleetd
 * and of the package follows from that table.
 */
import { createHash } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import type { LabEnvironment } from './names.ts'
import { ensureCached, filesBelow, packageInputs, runPackager } from './package-cache.ts'
import { repositoryFolder } from './repository.ts'

/** A unit file with the section `[X-Next]` needs cluster version 2. */
const nextFeature = `{ name: 'next', title: '[X-Next]', version: 2, isUsedBy: (unit) => unit.some(({ section }) => section === 'X-Next') }`
/** The start of the table of libs/internal/fleet/src/registry/cluster-features.ts. Bundles keep their names. */
const tableStart = /\bclusterFeatures\s*=\s*\[/
const foldersWithTable = ['apps/fleetd/dist', 'tools/package/dist']
/** What the packager reads besides `packageInputs`. */
const linkedFiles = ['.git', 'node_modules', 'package.json', 'package-lock.json', 'CHANGELOG.md', 'LICENSE']

/** The paths of the files of version 0.2.0. The apps and tools/package must be built. */
export function ensureNextPackage(environment: LabEnvironment): Promise<readonly string[]> {
  const name = `next-${createHash('sha256').update(nextFeature).digest('hex').slice(0, 8)}`
  return ensureCached(environment, name, async (output) => {
    const copy = mkdtempSync(join(tmpdir(), 'cluster-next-'))
    try {
      for (const file of linkedFiles) symlinkSync(join(repositoryFolder, file), join(copy, file))
      for (const folder of packageInputs()) copyWithFeature(folder, copy)
      await runPackager(copy, '0.2.0', output)
    } finally {
      rmSync(copy, { recursive: true, force: true })
    }
  })
}

function copyWithFeature(folder: string, copy: string): void {
  let hasTable = false
  for (const file of filesBelow(join(repositoryFolder, folder))) {
    // Latin-1 keeps every byte of a binary file.
    const content = readFileSync(file, 'latin1')
    const target = join(copy, relative(repositoryFolder, file))
    hasTable ||= tableStart.test(content)
    ensureDirectory(dirname(target))
    writeFileSync(target, content.replace(tableStart, `$&${nextFeature},`), 'latin1')
  }
  if (!hasTable && foldersWithTable.includes(folder)) throw new Error(`no bundle in ${folder} contains ${tableStart}`)
}
