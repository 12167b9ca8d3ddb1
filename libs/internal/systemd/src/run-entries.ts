/**
 * Selects the journal entries of one run of a unit. Pure.
 *
 * Their invocation ID is not enough: journald looks it up when it gets to a line, and finds none if the unit has ended by
 * then. On a busy machine, that happened to 6 of 40 programs that printed an error and exited.
 */
import type { JournalEntry } from '@cluster/unit-manager'
import { searchLimits } from '@cluster/unit-manager'

/** How long journald may lag behind a program. The lines of a run lie within this time of those that have its ID. */
export const journalLagMs = 5000

/**
 * Yields the entries with the ID, and those without one that are next to them. It ends when the run is behind it.
 *
 * @param batches the entries of the unit, oldest or newest first
 */
export async function* selectRun(
  batches: AsyncIterable<readonly JournalEntry[]>,
  invocationId: string,
): AsyncGenerator<readonly JournalEntry[]> {
  let ownMs: number | undefined
  let isInside = false
  /** The entries without an ID since the last one of another run, and the length of their messages. */
  let [undecided, length]: [JournalEntry[], number] = [[], 0]
  for await (const batch of batches) {
    const own: JournalEntry[] = []
    for (const entry of batch) {
      if (entry.invocationId !== undefined) {
        isInside = entry.invocationId === invocationId
        if (isInside) ownMs = entry.timeMs
        else if (Math.abs(entry.timeMs - (ownMs ?? entry.timeMs)) > journalLagMs) return yield own
        if (isInside) own.push(...undecided)
        undecided = []
        length = 0
      }
      if (isInside) own.push(entry)
      else if (
        entry.invocationId === undefined &&
        length < searchLimits.lengthMax &&
        undecided.length < searchLimits.linesMax
      ) {
        undecided.push(entry)
        length += entry.message.length
      }
    }
    yield own
  }
}
