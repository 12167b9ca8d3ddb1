/** Removes the key for tokens from the snapshot and the log of a data directory, for a copy that leaves its member. */
import { entryHeaderBytes } from '@cluster/replica/internal'
import { withoutTokenKey } from './auth/v3-state.ts'
import { decodeLogEntry } from './data-directory.ts'
import { backupParts, createCommandCodec, createStoresRestorer } from './replica/store-machine.ts'

/** The parts of a snapshot file. The first is its header. The whole store is loaded into memory. @throws KvStoreError */
export async function* redactSnapshot(parts: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const restorer = createStoresRestorer()
  let isHeader = true
  for await (const part of parts) {
    if (isHeader) yield part
    else restorer.add(part)
    isHeader = false
  }
  yield* backupParts(restorer.finish())
}

/** The entry, without the key in what it writes and in what it compares. So it still applies to a redacted snapshot. */
export function redactEntry<Entry extends Parameters<typeof decodeLogEntry>[0]>(entry: Entry): Entry {
  const { path, redact } = withoutTokenKey
  const decoded = decodeLogEntry(entry)
  if (decoded.kind !== 'command' || !('path' in decoded.command) || !('value' in decoded.command)) return entry
  if (decoded.command.path !== path) return entry
  let command = { ...decoded.command, value: redact(decoded.command.value) }
  if (command.kind === 'compare-and-swap' && command.compare.value !== undefined)
    command = { ...command, compare: { ...command.compare, value: redact(command.compare.value) } }
  const codec = createCommandCodec()
  const data = new Uint8Array(entryHeaderBytes + codec.encodedSizeMax(command))
  data.set(entry.data.subarray(0, entryHeaderBytes))
  return { ...entry, data: data.subarray(0, codec.encode(command, data, entryHeaderBytes)) }
}
