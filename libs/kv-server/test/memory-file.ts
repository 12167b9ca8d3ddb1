import { damagedBackup, type InputFile } from '../src/input-file.ts'

/** A file with these bytes. */
export const memoryFile = (bytes: Buffer): InputFile => ({
  path: 'file',
  sizeBytes: bytes.length,
  read: (position, length) => {
    if (position + length > bytes.length) throw damagedBackup('file', 'its end is missing')
    return bytes.subarray(position, position + length)
  },
  [Symbol.dispose]: () => undefined,
})
