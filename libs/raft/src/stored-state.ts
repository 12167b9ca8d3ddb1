/** Validates the stored snapshot, hard state and entries, and builds the in-memory log (docs/rules/raft.md §8.7). */
import type { Entry, HardState } from './entry.ts'
import { RaftError } from './errors.ts'
import { RaftLog } from './raft-log.ts'
import type { Snapshot } from './snapshot.ts'

/** @throws RaftError raft/damaged-log */
export function restoreLog(
  snapshot: Snapshot,
  hardState: HardState,
  entries: readonly Entry[],
  applied: number,
): RaftLog {
  const gap = entries.find((entry, at) => entry.index !== (entries[0]?.index ?? 0) + at)
  if (gap !== undefined) throw damaged(`entry ${gap.index} does not follow the one before it`)
  const [first] = entries
  if (first !== undefined && first.index > snapshot.index + 1) {
    throw damaged(`the log begins at ${first.index}, the snapshot ends at ${snapshot.index}`)
  }
  const { base, kept } = entriesToKeep(snapshot, entries)
  const last = kept[kept.length - 1] ?? base
  const committed = Math.max(hardState.commit, snapshot.index)
  if (committed > last.index) throw damaged(`entry ${committed} was committed, the log ends at ${last.index}`)
  if (last.term > hardState.term) throw damaged(`the log has term ${last.term}, the hard state ${hardState.term}`)
  if (applied < snapshot.index || applied > committed) {
    throw damaged(`entry ${applied} is applied, of ${snapshot.index} in the snapshot and ${committed} committed`)
  }
  return new RaftLog(snapshot, base, kept, { committed, applied })
}

/** Keeps the entries before the snapshot's index if the log matches it; otherwise the snapshot replaced the log. */
function entriesToKeep(
  { index, term }: Snapshot,
  entries: readonly Entry[],
): { readonly base: { readonly index: number; readonly term: number }; readonly kept: readonly Entry[] } {
  const [first, ...rest] = entries
  if (first === undefined || first.index > index) return { base: { index, term }, kept: entries }
  const isSameLog = entries[index - first.index]?.term === term
  return isSameLog ? { base: first, kept: rest } : { base: { index, term }, kept: [] }
}

const damaged = (what: string): RaftError =>
  new RaftError('raft/damaged-log', `a part of the stored state is lost: ${what}`, {
    hint: 'remove this member from the cluster and add it as a new one, with another id and an empty disk',
  })
