/** Atomic writes that are durable after a power failure, because a lost private key cannot be recreated. */
import { randomBytes } from 'node:crypto'
import { link, open, rename, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'

/** Creates a file. @throws `EEXIST` if it exists; the existing file is unchanged */
export const createFile = (path: string, text: string, mode: number): Promise<void> => place(path, text, mode, link)

/** Creates or replaces a file. */
export const overwriteFile = (path: string, text: string, mode: number): Promise<void> =>
  place(path, text, mode, rename)

async function place(path: string, text: string, mode: number, into: typeof link): Promise<void> {
  const folder = dirname(path)
  const temporary = join(folder, `.${basename(path)}.${randomBytes(8).toString('hex')}`)
  try {
    const file = await open(temporary, 'wx', mode)
    try {
      // `open` applies the umask to the mode, so set it again.
      await file.chmod(mode)
      await file.writeFile(text)
      await file.sync()
    } finally {
      await file.close()
    }
    await into(temporary, path)
  } finally {
    await rm(temporary, { force: true })
  }
  const directory = await open(folder)
  await directory.sync().finally(() => directory.close())
}
