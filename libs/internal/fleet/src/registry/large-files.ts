/**
 * The index of large files. Their bytes are on the members' disks, and the store has one record for each:
 *
 * - The member that has received a file creates the record. Every other member then fetches the file, and adds itself.
 * - The member that completes a majority sets `isStored`. Only then may a revision name the file.
 * - An upload and a commit count `generation` up, which starts the collector's grace period again.
 * - The leader deletes a record by compare-and-set, and the members then delete their copies.
 *
 * @see docs/decisions/053-large-files.md
 */
import { isMajority } from '@cluster/prelude'
import { countSchema } from '@cluster/rollout'
import * as v from 'valibot'
import { jsonCodec } from './application-codecs.ts'

const recordSchema = v.object({
  sizeBytes: countSchema,
  /** The IDs of the members that have checked the hash and flushed the file, sorted. */
  holders: v.array(v.string()),
  /** Why other members have no copy. */
  failures: v.array(v.object({ machine: v.string(), text: v.string() })),
  /** A majority has had the file, and a member still has it. */
  isStored: v.boolean(),
  generation: countSchema,
})

export type LargeFileRecord = v.InferOutput<typeof recordSchema>

export const largeFileCodec = jsonCodec<LargeFileRecord>(recordSchema)

/** The default of `large_files_quota`. */
export const defaultLargeFileQuotaBytes = 10 * 2 ** 30

/** What a member knows about its own copy. Without `failure`, one that it has recorded before stays. */
export type OwnCopy = { readonly machine: string; readonly isHeld: boolean; readonly failure?: string | undefined }

/** The record with the truth about one member's copy, and without the machines that are no longer members. */
export function withOwnCopy(
  record: LargeFileRecord,
  { machine, isHeld, failure }: OwnCopy,
  members: readonly string[],
): LargeFileRecord {
  const holders = members.filter((id) => (id === machine ? isHeld : record.holders.includes(id))).sort()
  const kept = record.failures.filter((each) => members.includes(each.machine) && !holders.includes(each.machine))
  // A later text may differ only in a number, and a cluster in which nothing changes must not write.
  const isNew = failure !== undefined && !kept.some((each) => each.machine === machine)
  const isStored = holders.length > 0 && (record.isStored || isMajority(holders.length, members.length))
  return { ...record, holders, failures: isNew ? [...kept, { machine, text: failure }] : kept, isStored }
}

/** The record after an upload or a commit has asked for its file. */
export const renewed = (record: LargeFileRecord): LargeFileRecord => ({ ...record, generation: record.generation + 1 })

/** A file counts as at least 1 MiB against the quota, which limits the number of records. */
export const chargedBytes = (files: Iterable<{ readonly sizeBytes: number }>): number =>
  [...files].reduce((sum, { sizeBytes }) => sum + Math.max(sizeBytes, 1024 * 1024), 0)

type RecordKey = {
  readonly get: (signal: AbortSignal) => Promise<LargeFileRecord | undefined>
  readonly swap: (before: LargeFileRecord | undefined, after: LargeFileRecord, signal: AbortSignal) => Promise<unknown>
}

/** Changes a record by compare-and-set, and resolves to the result. If `change` returns `undefined`, nothing is written. */
export async function updateRecord<Next extends LargeFileRecord | undefined>(
  key: RecordKey,
  change: (record: LargeFileRecord | undefined) => Next,
  signal: AbortSignal,
): Promise<Next> {
  // Each conflict is the success of another writer, and they are few: the members, and the callers with this file.
  for (;;) {
    const before = await key.get(signal)
    const after = change(before)
    if (after === undefined || (before !== undefined && isSameRecord(before, after))) return after
    if ((await key.swap(before, after, signal)) !== undefined) return after
  }
}

export const isSameRecord = (one: LargeFileRecord, other: LargeFileRecord): boolean =>
  largeFileCodec.encode(one) === largeFileCodec.encode(other)
