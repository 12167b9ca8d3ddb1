/**
 * What an authority has done, one line of JSON each: certificates that it issued, and serial numbers that it revoked. Without it, a
 * certificate that was renewed since could never be revoked.
 */
import { open, readFile } from 'node:fs/promises'
import * as v from 'valibot'
import { malformed } from './errors.ts'
import { isRevocationReason, type RevocationReason } from './revocation.ts'

const serial = v.pipe(v.string(), v.hexadecimal())
const entrySchema = v.variant('kind', [
  v.object({
    kind: v.literal('issued'),
    at: v.string(),
    serial,
    /** Whose files in the depot it belongs to. */
    holder: v.string(),
    subject: v.string(),
    until: v.string(),
  }),
  v.object({
    kind: v.literal('revoked'),
    at: v.string(),
    serial,
    reason: v.custom<RevocationReason>((reason) => typeof reason === 'string' && isRevocationReason(reason)),
  }),
])

export type JournalEntry = Readonly<v.InferOutput<typeof entrySchema>>

/** Adds entries, and returns when they are on the disk. */
export async function appendToJournal(path: string, entries: readonly JournalEntry[]): Promise<void> {
  const file = await open(path, 'a', 0o600)
  try {
    // The line break comes first: if the line before was cut off by a crash, only that one is lost.
    await file.writeFile(entries.map((entry) => `\n${JSON.stringify(entry)}`).join(''))
    await file.sync()
  } finally {
    await file.close()
  }
}

/** All entries, oldest first; none if there is no journal, as in depots of etcd-ca. @throws `pki/malformed` */
export async function readJournal(path: string): Promise<readonly JournalEntry[]> {
  const text = await readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return ''
    throw error
  })
  // A line without its end was cut off by a crash. What it speaks of was never handed out.
  return text
    .split('\n')
    .filter((line) => line.endsWith('}'))
    .map((line) => parseEntry(line, path))
}

function parseEntry(line: string, path: string): JournalEntry {
  try {
    return v.parse(entrySchema, JSON.parse(line))
  } catch (cause) {
    throw malformed(
      `${path} has a line that cannot be read: without it, revoked certificates could be taken for valid`,
      cause,
    )
  }
}
