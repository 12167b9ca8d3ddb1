/**
 * The CA's journal: one JSON line for each issued certificate and each revocation. It is the only record of
 * certificates that were replaced by a renewal, which must remain revocable.
 */

import { open, readFile } from 'node:fs/promises'
import * as v from 'valibot'
import { malformedError } from './errors.ts'
import { isRevocationReason, type RevocationReason } from './revocation.ts'

const serial = v.pipe(v.string(), v.hexadecimal())
const entrySchema = v.variant('kind', [
  v.object({
    kind: v.literal('issued'),
    at: v.string(),
    serial,
    /** The name of the host in the depot. */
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

/** Appends entries, and returns after fsync. */
export async function appendToJournal(path: string, entries: readonly JournalEntry[]): Promise<void> {
  const file = await open(path, 'a', 0o600)
  try {
    // Each entry starts with a line break, so that a line truncated by a crash does not corrupt the next one.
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
  // A line without its closing brace was truncated by a crash. That operation never completed, so the line is skipped.
  return text
    .split('\n')
    .filter((line) => line.endsWith('}'))
    .map((line) => parseEntry(line, path))
}

function parseEntry(line: string, path: string): JournalEntry {
  try {
    return v.parse(entrySchema, JSON.parse(line))
  } catch (cause) {
    const danger = 'without it, revoked certificates could be taken for valid'
    throw malformedError(`${path} has a line that cannot be read: ${danger}`, cause)
  }
}
