/** Replaces a file by writing a temporary file in the same directory and renaming it. */
import { randomBytes } from 'node:crypto'
import { closeSync, fchmodSync, fsyncSync, openSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { link, open, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { createPacedWriter } from './paced-writer.ts'

export type FileOwner = { readonly uid: number; readonly gid: number }

export type AtomicWriteOptions = {
  /** The exact mode of the file; the umask does not apply. */
  readonly mode: number
  /** Flush the data before the rename, so that a power cut leaves the old content or the new one. Default: false. */
  readonly fsync?: boolean
  /** Fail with `EEXIST` if the file exists, instead of replacing it. Default: false. */
  readonly exclusive?: boolean
  /** Default: the user and group of this process. */
  readonly owner?: FileOwner
}

/**
 * The name is random, so that an attacker cannot plant a symbolic link there. It leaves out the target's name, which
 * may already be as long as a file name can be.
 */
const temporaryPathFor = (path: string): string => join(dirname(path), `.${randomBytes(8).toString('hex')}.writing`)

/** Whether a file name is that of a temporary file of `writeFileAtomic`. A crash can leave one behind. */
export const isAtomicWriteTempName = (name: string): boolean => /^\.[0-9a-f]+\.writing$/.test(name)

/**
 * Writes a file so that readers see the old content or the new one, never a part. A symbolic link at `path` is
 * replaced, not followed.
 *
 * @throws the system's error, or that of `data`; the file is then unchanged
 */
export async function writeFileAtomic(
  path: string,
  data: string | Uint8Array | AsyncIterable<Uint8Array>,
  { mode, fsync = false, exclusive = false, owner }: AtomicWriteOptions,
): Promise<void> {
  const temporary = temporaryPathFor(path)
  const file = await open(temporary, 'wx', 0o600)
  try {
    try {
      const writer = createPacedWriter(file)
      if (typeof data === 'string' || data instanceof Uint8Array || !fsync) await writeFile(file, data)
      else for await (const chunk of data) await writer.write(chunk)
      // By descriptor, because the directory's owner can swap the file. Before chmod, because it clears the setuid bit.
      if (owner !== undefined) await file.chown(owner.uid, owner.gid)
      await file.chmod(mode)
      if (fsync) await writer.flush()
    } finally {
      await file.close()
    }
    await (exclusive ? link(temporary, path).then(() => rm(temporary)) : rename(temporary, path))
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => undefined)
    throw error
  }
}

/** `writeFileAtomic` for callers that cannot wait for the thread pool. */
export function writeFileAtomicSync(
  path: string,
  data: string | Uint8Array,
  { mode, fsync = false }: Pick<AtomicWriteOptions, 'mode' | 'fsync'>,
): void {
  const temporary = temporaryPathFor(path)
  const descriptor = openSync(temporary, 'wx', 0o600)
  try {
    try {
      writeFileSync(descriptor, data)
      fchmodSync(descriptor, mode)
      if (fsync) fsyncSync(descriptor)
    } finally {
      closeSync(descriptor)
    }
    renameSync(temporary, path)
  } catch (error) {
    try {
      rmSync(temporary, { force: true })
    } catch {
      // The caller needs the first error, not this one.
    }
    throw error
  }
}
