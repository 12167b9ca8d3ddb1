/** The Debian package of the built programs. It is made once, and cached by the content of what goes into it. */
import { createHash } from 'node:crypto'
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { runOrThrow } from './command.ts'
import type { LabEnvironment } from './names.ts'
import { repositoryFolder } from './repository.ts'
import { cacheFolder } from './root.ts'

/** Every build gives a new package of some 100 MB, so those not used for this long are deleted. */
const keepMs = 3_600_000

/** The paths of the files that `npm run package` makes for this version. The apps and tools/package must be built. */
export async function ensurePackage(environment: LabEnvironment, version: string): Promise<readonly string[]> {
  const cache = join(cacheFolder(environment), 'packages')
  const folder = join(cache, `${version}-${hashInputs()}`)
  ensureDirectory(cache)
  if (existsSync(folder)) utimesSync(folder, new Date(), new Date())
  else await makePackage(cache, folder, version)
  for (const old of readdirSync(cache).map((name) => join(cache, name))) {
    const usedMs = statSync(old, { throwIfNoEntry: false })?.mtimeMs ?? Date.now()
    if (Date.now() - usedMs > keepMs) rmSync(old, { recursive: true, force: true })
  }
  return filesBelow(folder)
}

async function makePackage(cache: string, folder: string, version: string): Promise<void> {
  const partial = mkdtempSync(join(cache, '.partial-'))
  try {
    const program = `${repositoryFolder}/tools/package/dist/package.js`
    await runOrThrow(process.execPath, [
      program,
      '--package-only',
      '--quick',
      '--version',
      version,
      '--output',
      partial,
    ])
    renameSync(partial, folder)
  } catch (error) {
    // Another run may have finished the same package first.
    if (!existsSync(folder)) throw error
  } finally {
    rmSync(partial, { recursive: true, force: true })
  }
}

function hashInputs(): string {
  const apps = readdirSync(`${repositoryFolder}/apps`).map((app) => `apps/${app}/dist`)
  const hash = createHash('sha256')
  for (const input of [...apps, 'tools/package/dist', 'tools/package/files', 'apps/fleetd/prometheus']) {
    for (const file of filesBelow(join(repositoryFolder, input))) {
      hash.update(`${file.slice(repositoryFolder.length)}\0`).update(readFileSync(file))
    }
  }
  return hash.digest('hex').slice(0, 16)
}

const filesBelow = (folder: string): readonly string[] =>
  (existsSync(folder) ? readdirSync(folder, { recursive: true, withFileTypes: true }) : [])
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort()
