/** Reads certificates, keys and CRLs from files. */
import { readFile } from 'node:fs/promises'
import { PkiError, parsingFile } from './errors.ts'

/** Reads and parses a file. @throws `pki/not-found`, or the parser's error; both name the file */
export async function readPkiFile<Value>(path: string, parse: (data: Buffer) => Value): Promise<Awaited<Value>> {
  const data = await readFile(path).catch((cause: unknown) => {
    throw new PkiError('pki/not-found', `${path} cannot be read`, { cause })
  })
  return await parsingFile(path, () => parse(data))
}
