/** Reads a data directory without locking it, to dump, check or back up a directory that may be in use. */

import { errnoOf } from '@cluster/prelude'
import type { Disk } from './disk.ts'
import { WalError } from './errors.ts'
import { logDirectory, parseSegmentName, snapshotDirectory } from './layout.ts'
import type { HardState, LogEntry, LogIdentity } from './log-port.ts'
import type { SnapshotPosition } from './payload.ts'
import { type LogProblem, type LogScan, readEntries, readLog } from './read-log.ts'
import { type CheckedSnapshotFile, listSnapshotFiles } from './read-snapshots.ts'

/** One segment file of a log, as `inspectLog` has read it. */
export type InspectedSegment = {
  readonly path: string
  readonly number: number
  /** The index of the next entry at the time when the segment was created. */
  readonly firstIndex: number
  readonly sizeBytes: number
  /** The offset of the end of the last complete batch. */
  readonly usedBytes: number
  readonly records: number
  readonly isRecycled: boolean
}

/** One snapshot file, as `inspectLog` has read it. `isWhole` is false if it is truncated or damaged. */
export type InspectedSnapshot = {
  readonly path: string
  readonly index: number
  readonly term: number
  readonly sizeBytes: number
  readonly isWhole: boolean
}

/** A problem in a data directory. With an `error`, `openLog` would refuse it; with a `warning`, it would repair it. */
export type LogFinding = {
  readonly severity: 'warning' | 'error'
  readonly path: string
  /** The byte offset of the problem in the file. */
  readonly offset: number
  readonly what: string
}

/** The result of `inspectLog`: the content of a data directory, and its problems. */
export type LogInspection = {
  /** Undefined when the first segment cannot be read. */
  readonly identity: LogIdentity | undefined
  readonly hardState: HardState
  /** The log's segment files, oldest first, up to the first one that cannot be read. */
  readonly segments: readonly InspectedSegment[]
  /** The snapshot files, newest first. */
  readonly snapshots: readonly InspectedSnapshot[]
  /** The index of the oldest stored entry. In an empty log it is `lastIndex + 1`. */
  readonly firstIndex: number
  readonly lastIndex: number
  /** All stored entries, including those that a snapshot covers. Each iteration reads the files again. */
  readonly entries: Iterable<LogEntry>
  /** The problems found; empty for a healthy directory. */
  readonly findings: readonly LogFinding[]
}

/** How often to retry when a running server purges a segment during the read. */
const attemptsMax = 5

/**
 * Reads the log and snapshots of a data directory. Takes no lock and changes nothing. In a directory that is in use, a
 * write in progress looks like a torn tail.
 *
 * @throws WalError `wal/not-a-log` if there is no log; disk errors are passed on unchanged
 */
export function inspectLog(disk: Disk, directory: string): LogInspection {
  const folder = logDirectory(directory)
  if (disk.stat(folder)?.kind !== 'directory' || !disk.list(folder).some((name) => parseSegmentName(name))) {
    throw new WalError('wal/not-a-log', `${directory} holds no log`, {
      hint: 'name the data directory: the one that contains the folders log and snapshots',
    })
  }
  const { reading, snapshots } = readWithRetry(disk, directory)
  const { state } = reading
  return {
    identity: reading.identity,
    hardState: state.hardState,
    segments: reading.segments.map(({ path, number, sizeBytes, records, walk }) => ({
      path,
      number,
      firstIndex: walk.info?.firstIndex ?? 0,
      sizeBytes,
      usedBytes: walk.endOffset,
      records,
      isRecycled: walk.info?.isRecycled ?? false,
    })),
    snapshots: snapshots.map(({ path, at, sizeBytes, verdict }) => ({
      path,
      ...at,
      sizeBytes,
      isWhole: verdict.kind === 'whole',
    })),
    firstIndex: state.terms.baseIndex + 1,
    lastIndex: state.terms.baseIndex + state.positions.length,
    entries: { [Symbol.iterator]: () => readEntries(disk, reading.segments, state.positions) },
    findings: [
      ...(reading.problem === undefined ? [] : [describeProblem(reading.problem)]),
      ...snapshots.flatMap(describeVerdict),
      ...describeReach(directory, reading, snapshots),
    ],
  }
}

function readWithRetry(disk: Disk, directory: string) {
  for (let attempt = 1; ; attempt++) {
    try {
      // Read the snapshots first: any entries that are purged meanwhile are covered by a newer snapshot.
      const snapshots = listSnapshotFiles(disk, snapshotDirectory(directory))
      return { reading: readLog(disk, logDirectory(directory)), snapshots }
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT' || attempt === attemptsMax) throw error
    }
  }
}

function describeProblem(problem: LogProblem): LogFinding {
  const { path, offset } = problem
  if (problem.kind !== 'torn') return { severity: 'error', path, offset, what: problem.what }
  const what = `${problem.endOffset - offset} bytes of a last write that is not whole`
  return { severity: 'warning', path, offset, what }
}

function describeVerdict({ path, verdict }: CheckedSnapshotFile): LogFinding[] {
  switch (verdict.kind) {
    case 'whole':
      return []
    case 'damaged':
      return [{ severity: 'warning', path, offset: verdict.offset, what: verdict.what }]
    case 'newer-version':
      return [{ severity: 'error', path, offset: 7, what: `format version ${verdict.version}` }]
  }
}

/** Checks that the newest valid snapshot and the log leave no gap and reach the commit index. */
function describeReach(
  directory: string,
  { problem, state, segments }: LogScan,
  snapshots: readonly CheckedSnapshotFile[],
): readonly LogFinding[] {
  const whole: SnapshotPosition | undefined = snapshots.find(({ verdict }) => verdict.kind === 'whole')?.at
  const { baseIndex } = state.terms
  const found = (path: string, what: string): LogFinding => ({ severity: 'error', path, offset: 0, what })
  if (problem !== undefined && problem.kind !== 'torn') return []
  if ((whole?.index ?? 0) < baseIndex) {
    return [found(segments[0]?.path ?? directory, `begins after entry ${baseIndex}, to which no whole snapshot leads`)]
  }
  const lastIndex = Math.max(baseIndex + state.positions.length, whole?.index ?? 0)
  if (state.hardState.commit <= lastIndex) return []
  const what = `entries up to ${state.hardState.commit} were committed, and the log ends with ${lastIndex}`
  return [found(segments.at(-1)?.path ?? directory, what)]
}
