/** The directory of a CA's files (etcd-ca's "depot"). Writes are atomic; files with unsafe permissions are not read. */

import { mkdir, open, readdir, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { type AtomicWriteOptions, flushDirectory, writeFileAtomic } from '@cluster/fs'
import { PkiError, parsingFile } from './errors.ts'

/** The file modes of etcd-ca, which existing scripts rely on. `secret` is for the CA's key, `key` for a host's key. */
const modes = { secret: 0o400, key: 0o440, public: 0o444 } as const

/** The kind of a CA file, which selects its permission bits. */
export type FilePermissionKind = keyof typeof modes

/** A directory of keys and certificates, whose files are written atomically and read only with safe permissions. */
export class DepotFiles {
  readonly #folder: string

  constructor(folder: string) {
    this.#folder = folder
  }

  /** The path of a file in the directory. */
  path(file: string): string {
    return join(this.#folder, file)
  }

  /** The names of the files; empty if the directory does not exist. */
  async list(): Promise<readonly string[]> {
    return await readdir(this.#folder).catch((error: unknown) => {
      if (isErrno(error, 'ENOENT')) return []
      throw error
    })
  }

  /** Writes a new file atomically. @throws `pki/exists` */
  async create(file: string, text: string, privacy: FilePermissionKind = 'public'): Promise<void> {
    await this.#makeFolder()
    try {
      await this.#write(file, text, { mode: modes[privacy], exclusive: true })
    } catch (error) {
      if (!isErrno(error, 'EEXIST')) throw error
      throw new PkiError('pki/exists', `${this.path(file)} is there already`, {
        hint: 'choose another name, or move the file away',
      })
    }
  }

  /** Parent directories are not created, so that a mistyped path does not silently become a second CA. */
  async #makeFolder(): Promise<void> {
    try {
      await mkdir(this.#folder, { mode: 0o700 })
    } catch (cause) {
      if (isErrno(cause, 'EEXIST')) return
      if (!isErrno(cause, 'ENOENT')) throw cause
      throw new PkiError('pki/not-found', `there is no folder ${dirname(this.#folder)}`, {
        hint: 'make it first, or name the right depot',
      })
    }
  }

  /** Creates or replaces a file atomically. The directory must exist. */
  overwrite(file: string, text: string, privacy: FilePermissionKind = 'public'): Promise<void> {
    return this.#write(file, text, { mode: modes[privacy] })
  }

  /** The file and its directory are both flushed, because a private key that a power cut loses cannot be recreated. */
  async #write(file: string, text: string, options: AtomicWriteOptions): Promise<void> {
    await writeFileAtomic(this.path(file), text, { ...options, fsync: true })
    await flushDirectory(this.#folder)
  }

  /** Deletes files. Missing ones are ignored. */
  remove(...files: readonly string[]): Promise<unknown> {
    return Promise.all(files.map((file) => rm(this.path(file), { force: true })))
  }

  /** Reads and parses a file. An error of the parser names it. */
  async parse<Value>(
    file: string,
    parse: (text: string) => Value,
    privacy?: FilePermissionKind,
  ): Promise<Awaited<Value>> {
    const text = await this.read(file, privacy)
    return await parsingFile(this.path(file), () => parse(text))
  }

  /** Reads a file, after checking its permissions. @throws `pki/not-found`, `pki/unsafe-mode` */
  async read(file: string, privacy: FilePermissionKind = 'public'): Promise<string> {
    const path = this.path(file)
    const handle = await open(path).catch((error: unknown) => {
      if (!isErrno(error, 'ENOENT')) throw error
      throw new PkiError('pki/not-found', `there is no ${path}`, { hint: 'make it first, or name the right depot' })
    })
    try {
      const mode = (await handle.stat()).mode & 0o777
      // Only the bits for group and others are checked: the owner may have made the file writable.
      const surplus = mode & ~modes[privacy] & 0o077
      if (surplus === 0) return await handle.readFile('utf8')
      const what = surplus & 0o022 ? 'change' : 'read'
      throw new PkiError('pki/unsafe-mode', `others may ${what} ${path} (mode ${mode.toString(8)})`, {
        hint: `if nobody did, chmod ${(mode & ~surplus).toString(8)} ${path}`,
      })
    } finally {
      await handle.close()
    }
  }
}

const isErrno = (error: unknown, code: string): boolean =>
  error instanceof Error && 'code' in error && error.code === code
