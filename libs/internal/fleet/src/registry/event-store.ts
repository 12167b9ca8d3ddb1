/** Reads and writes the keys of the event log. They lie beside the prefix, so no machine's watch receives them. */
import type { Kv, KvEntry, Revision } from '@cluster/kv'
import { entryWeight, forEachYielding, runYielding } from '../yielding.ts'
import { type EventLog, type EventSubject, eventLogCodec } from './event-codec.ts'
import { atRevision } from './key-client.ts'
import type { Keyspace } from './keyspace.ts'
import { isValidKeySegment, utf8Length } from './stored-value.ts'

/** One key of the event log. A value that cannot be decoded has no events. */
export type StoredEventLog = EventSubject & EventLog & { readonly revision: Revision; readonly sizeBytes: number }

const subjectKinds = ['unit', 'application', 'machine', 'cluster'] as const

/** Reads and writes the event log. All methods throw the KvErrors of the store. */
export function createEventStore(kv: Kv, keyspace: Keyspace) {
  const keyOf = ({ subjectKind, subject }: EventSubject) => keyspace.eventLog(subjectKind, subject)

  const decode = ({ key, value, revision }: KvEntry): StoredEventLog | undefined => {
    const [kind, subject, ...more] = key.slice(keyspace.eventLogs.length + 1).split('/')
    const subjectKind = subjectKinds.find((each) => each === kind)
    if (subjectKind === undefined || subject === undefined || more.length > 0 || !isValidKeySegment(subject)) return
    const log = eventLogCodec.decode(value)
    const sizeBytes = utf8Length(key) + utf8Length(value)
    return { subjectKind, subject, ...(log.ok ? log.value : { events: [] }), revision, sizeBytes }
  }

  return {
    async read(subject: EventSubject, signal: AbortSignal): Promise<StoredEventLog | undefined> {
      const entry = await kv.get(keyOf(subject), signal)
      return entry && decode(entry)
    },
    async readAll(signal: AbortSignal): Promise<readonly StoredEventLog[]> {
      const { entries } = await kv.range(keyspace.eventLogs, signal)
      const logs: (StoredEventLog | undefined)[] = []
      await runYielding(
        forEachYielding(entries, 128, (entry) => logs.push(decode(entry)), entryWeight),
        signal,
      )
      return logs.filter((log) => log !== undefined)
    },
    /** The store's current revision, from a read of one small directory. */
    readRevision: async (signal: AbortSignal): Promise<Revision> =>
      (await kv.range(keyspace.eventLogsOfKind('cluster'), signal)).revision,
    /** Yields the logs that are written after a revision, each batch with the revision that it has reached. */
    async *watch(after: Revision, signal: AbortSignal) {
      for await (const batch of kv.watch(keyspace.eventLogs, after, signal, { needsExpiry: () => false })) {
        const logs = batch.flatMap((change) => (change.type === 'put' ? (decode(change) ?? []) : []))
        yield { logs, revision: batch.at(-1)?.revision ?? after }
      }
    },
    /** Writes a subject's log if its key is still as it was read. */
    swap: (subject: EventSubject, before: StoredEventLog | undefined, after: EventLog, signal: AbortSignal) =>
      kv.put(keyOf(subject), eventLogCodec.encode(after), { onlyIf: atRevision(before?.revision), signal }),
    /** Deletes a log, unless it has got another event since it was read. */
    remove: (log: StoredEventLog, signal: AbortSignal) =>
      kv.delete(keyOf(log), { onlyIf: atRevision(log.revision), signal }),
  }
}
