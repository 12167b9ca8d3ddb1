import { mkdirSync, statSync } from 'node:fs'
import { mkdir, stat } from 'node:fs/promises'
import { dirname, resolve } from 'node:path'

/**
 * Creates a directory and its missing parents, like `mkdir -p`. Use it instead of Node's `recursive` option, which
 * loops for ever if a parent exists but refuses new entries with `ENOENT`, as /proc does.
 *
 * @param mode mode of each directory that is created, less the umask
 * @returns whether this call created the directory
 * @throws the system's error
 */
export function ensureDirectory(path: string, mode = 0o755): boolean {
  const directory = resolve(path)
  const first = tryToCreate(directory, mode)
  if (typeof first === 'string') return first === 'created'
  if (first.code !== 'ENOENT' || dirname(directory) === directory) throw first
  ensureDirectory(dirname(directory), mode)
  const second = tryToCreate(directory, mode)
  if (typeof second === 'string') return second === 'created'
  throw second
}

function tryToCreate(directory: string, mode: number): 'created' | 'exists' | NodeJS.ErrnoException {
  try {
    mkdirSync(directory, { mode })
    return 'created'
  } catch (error) {
    if (!(error instanceof Error)) throw error
    return statSync(directory, { throwIfNoEntry: false })?.isDirectory() === true ? 'exists' : error
  }
}

/** Like `ensureDirectory`, for a running daemon: on a disk that hangs, even `mkdir` of an existing directory blocks. */
export async function ensureDirectoryAsync(path: string, mode = 0o755): Promise<void> {
  const directory = resolve(path)
  const create = () =>
    mkdir(directory, { mode }).catch(async (error: unknown) => {
      if ((await stat(directory).catch(() => undefined))?.isDirectory() !== true) throw error
    })
  await create().catch(async (error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT' || dirname(directory) === directory) throw error
    await ensureDirectoryAsync(dirname(directory), mode)
    await create()
  })
}
