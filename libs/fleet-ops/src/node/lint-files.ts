/** The file system adapter of `fleetctl lint`: finds and reads unit files, and writes fixes atomically. */

import { accessSync, constants, statSync } from 'node:fs'
import { open, readdir, readFile, realpath, rename, rm, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import type { LintFile, LintTargetFacts } from '@cluster/unit-file'
import { encodeText, systemSearchPath, unitTypes } from '@cluster/unit-file/internal'
import { listFilesToLint } from '../files/directory-lint.ts'
import { classifyFileError } from './file-error.ts'
import { tooLarge, unitFileBytesMax } from './local-files.ts'
import { openDirectory } from './source-tree.ts'

/** A path that cannot be linted, with the reason and the remedy. */
type UnreadableFile = { readonly path: string; readonly why: string; readonly remedy: string }

/** What `findLintFiles` has read, and what it could not read. */
export type FoundLintFiles = {
  readonly files: readonly LintFile[]
  /** The arguments that are directories, as the paths of their files start. */
  readonly directories: readonly string[]
  readonly unreadable: readonly UnreadableFile[]
}

/** Reads the given files, and the unit files and drop-ins of the given directories. */
export async function findLintFiles(paths: readonly string[]): Promise<FoundLintFiles> {
  const files: LintFile[] = []
  const directories: string[] = []
  const unreadable: UnreadableFile[] = []
  for (const path of paths) {
    const directory = openDirectory(path)
    const listed = directory && listFilesToLint(directory)
    if (listed?.isDropInDirectory === false) directories.push(join(path, '_').slice(0, -1))
    if (listed?.paths.length === 0) {
      const remedy =
        listed.hidden === undefined
          ? `unit files end in .${unitTypes.slice(0, 4).join(', .')} …; drop-ins are NAME.service.d/*.conf`
          : `hidden directories are not searched: name ${join(path, listed.hidden)}/`
      unreadable.push({ path, why: 'there is no unit file in this folder or below it', remedy })
    }
    for (const { message: why, remedy, ...at } of listed?.unusable ?? [])
      unreadable.push({ path: join(path, at.path), why, remedy })
    for (const file of listed?.paths.map((each) => join(path, each)) ?? [path]) {
      const read = await readUnit(file)
      if ('text' in read) files.push(read)
      else unreadable.push(read)
    }
  }
  return { files, directories, unreadable }
}

/** Tells the linter which units exist: those next to `files` and, with `thisMachine`, installed units and programs. */
export async function createLintContext(
  files: readonly LintFile[],
  { thisMachine, systemdVersion }: { readonly thisMachine: boolean; readonly systemdVersion: number },
): Promise<LintTargetFacts> {
  const installed = thisMachine ? [...systemSearchPath.directories, '/lib/systemd/system'] : []
  const names = await namesIn([...files.map(({ path }) => dirname(path)), ...installed])
  const exists = (name: string): boolean => names.has(name) || names.has(name.replace(/@[^@]*(\.[a-z]+)$/, '@$1'))
  if (thisMachine) return { systemdVersion, unitExists: exists, isExecutable }
  return { systemdVersion, unitExists: (name) => exists(name) || undefined }
}

/** Replaces a file atomically. Keeps its mode and owner, and follows a symlink. @throws the errors of the file system */
export async function writeLintFile({ path, text }: LintFile): Promise<void> {
  const target = await realpath(path)
  const before = await stat(target)
  // Not `writeFileAtomic`: a fixed temporary name also keeps a concurrent lint run from writing the same file.
  const temporary = join(dirname(target), `.${basename(target)}.fleetctl-lint`)
  await using file = await open(temporary, 'wx', before.mode & 0o7777)
  try {
    await file.writeFile(typeof text === 'string' ? encodeText(text) : text)
    await file.sync()
    await file.chmod(before.mode & 0o7777)
    const own = await file.stat()
    if (own.uid !== before.uid || own.gid !== before.gid) await file.chown(before.uid, before.gid)
    await rename(temporary, target)
  } catch (error) {
    await rm(temporary, { force: true })
    throw error
  }
}

async function readUnit(path: string): Promise<LintFile | UnreadableFile> {
  try {
    const { size, mode } = await stat(path)
    if (size > unitFileBytesMax) return { path, ...tooLarge(size) }
    return { path, text: await readFile(path), mode: mode & 0o7777 }
  } catch (error) {
    const missing = { why: 'there is no such file', remedy: 'check the name, or the folder you are in' }
    return { path, ...missing, ...classifyFileError(error) }
  }
}

async function namesIn(folders: readonly string[]): Promise<ReadonlySet<string>> {
  const names = new Set<string>()
  for (const folder of new Set(folders)) {
    // Ignore errors: many folders of systemd's unit search path do not exist.
    for (const name of await readdir(folder).catch(() => []))
      names.add(name).add(name.replace(/\.(?:container|kube)$/, '.service'))
  }
  return names
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK)
    return statSync(path).isFile()
  } catch {
    return false
  }
}
