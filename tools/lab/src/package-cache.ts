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
export const ensurePackage = (environment: LabEnvironment, version: string): Promise<readonly string[]> =>
  ensureCached(environment, version, (output) => runPackager(repositoryFolder, version, output))

/** Packs the programs that are built in `repository`, with the packager that is built there. */
export async function runPackager(repository: string, version: string, output: string): Promise<void> {
  const flags = ['--package-only', '--quick', '--version', version, '--output', output]
  await runOrThrow(process.execPath, [`${repository}/tools/package/dist/package.js`, ...flags])
}

/** The paths of the files that `make` writes into a folder. It is called once for each name and build. */
export async function ensureCached(
  environment: LabEnvironment,
  name: string,
  make: (output: string) => Promise<void>,
): Promise<readonly string[]> {
  const cache = join(cacheFolder(environment), 'packages')
  const folder = join(cache, `${name}-${hashInputs()}`)
  ensureDirectory(cache)
  if (existsSync(folder)) utimesSync(folder, new Date(), new Date())
  else await makePackage(cache, folder, make)
  for (const old of readdirSync(cache).map((name) => join(cache, name))) {
    const usedMs = statSync(old, { throwIfNoEntry: false })?.mtimeMs ?? Date.now()
    if (Date.now() - usedMs > keepMs) rmSync(old, { recursive: true, force: true })
  }
  return filesBelow(folder)
}

async function makePackage(cache: string, folder: string, make: (output: string) => Promise<void>): Promise<void> {
  const partial = mkdtempSync(join(cache, '.partial-'))
  try {
    await make(partial)
    renameSync(partial, folder)
  } catch (error) {
    // Another run may have finished the same package first.
    if (!existsSync(folder)) throw error
  } finally {
    rmSync(partial, { recursive: true, force: true })
  }
}

/** The folders of the repository from which the packager makes a package. */
export function packageInputs(): readonly string[] {
  const apps = readdirSync(`${repositoryFolder}/apps`).map((app) => `apps/${app}/dist`)
  return [...apps, 'tools/package/dist', 'tools/package/files', 'apps/fleetd/prometheus']
}

function hashInputs(): string {
  const hash = createHash('sha256')
  for (const input of packageInputs()) {
    for (const file of filesBelow(join(repositoryFolder, input))) {
      hash.update(`${file.slice(repositoryFolder.length)}\0`).update(readFileSync(file))
    }
  }
  return hash.digest('hex').slice(0, 16)
}

export const filesBelow = (folder: string): readonly string[] =>
  (existsSync(folder) ? readdirSync(folder, { recursive: true, withFileTypes: true }) : [])
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .sort()
