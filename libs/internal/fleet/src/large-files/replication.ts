/** A member's loop: it fetches the large files that the index lists, and keeps their records true to its disk. */
import { describeError, isClusterError } from '@cluster/prelude'
import { isSameRecord, type OwnCopy, updateRecord, withOwnCopy } from '../registry/large-files.ts'
import type { LargeFileId, MemberContext } from './ports.ts'

/** After a failure that is on record. An upload clears the record, and so ends the wait. */
export const refetchAfterMs = 30_000

/** Returns a round, which resolves to whether another should follow at once. */
export function createReplicationRound(
  { storage, member, machine, registry, currentView, events, clock }: MemberContext,
  download: (file: LargeFileId, signal: AbortSignal) => Promise<void>,
) {
  const failedAtMs = new Map<string, number>()

  return async (signal: AbortSignal): Promise<boolean> => {
    const records = (await currentView(signal))?.records.largeFile
    if (records === undefined) return false
    const held = new Set(records.size === 0 ? [] : await storage.list())
    const lacking = [...records].filter(([sha256]) => !held.has(sha256))
    events.largeFilesCounted([...records.values()], lacking.length)
    for (const sha256 of failedAtMs.keys()) if (held.has(sha256) || !records.has(sha256)) failedAtMs.delete(sha256)
    const members = records.size === 0 ? [] : await member.listMembers()
    // A member that was removed, or has yet to catch up, would strike the others from the records.
    if (!members.includes(machine)) return false

    async function publish(sha256: string, failure?: string): Promise<void> {
      const key = registry.api.keys.largeFile(sha256)
      // Not `held`: an upload may have brought the file since, and a copy from before a restart may be damaged.
      const copy: OwnCopy = { machine, isHeld: (await storage.verify(sha256)) !== undefined, failure }
      await updateRecord(key, (record) => record && withOwnCopy(record, copy, members), signal)
    }

    for (const [sha256, record] of records) {
      const expected = withOwnCopy(record, { machine, isHeld: held.has(sha256) }, members)
      if (!isSameRecord(record, expected)) await publish(sha256)
    }
    const due = lacking.filter(
      ([sha256, { holders, failures }]) =>
        holders.some((id) => id !== machine) &&
        (!failures.some((each) => each.machine === machine) ||
          clock.monotonicMs() - (failedAtMs.get(sha256) ?? -Infinity) >= refetchAfterMs),
    )
    // One file in each round, so that a new member that is being filled lets an upload go first.
    const next = due.find(([, { isStored }]) => !isStored) ?? due[0]
    if (next === undefined) return false
    const [sha256, { sizeBytes }] = next
    const failure = await download({ sha256, sizeBytes }, signal).catch((error: unknown) => {
      if (signal.aborted) throw error
      if (!failedAtMs.has(sha256)) events.largeFilesFailed(error, { sha256 })
      failedAtMs.set(sha256, clock.monotonicMs())
      return describeError(error).filter((line) => !isClusterError(error) || line !== error.hint)
    })
    await publish(sha256, failure?.join(': '))
    return due.length > 1
  }
}
