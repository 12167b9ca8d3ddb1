/**
 * Opens the log of a data directory. It creates a new log or recovers the existing one: sets a torn tail aside, chooses
 * the snapshot, and refuses corruption. `read-log.ts` analyses the files; this file acts on the result.
 */

import { randomBytes as cryptoRandomBytes } from 'node:crypto'
import { dirname, join } from 'node:path'
import { performance } from 'node:perf_hooks'
import { errnoOf } from '@cluster/prelude'
import { BatchBuffer } from './batch-buffer.ts'
import { type Disk, type DiskFile, readFully, withFile } from './disk.ts'
import { cleanUpIgnoringErrors, newerVersionError, toWalError, WalError } from './errors.ts'
import {
  dataDirectoryEntries,
  isLogFileName,
  logDirectory,
  segmentName,
  snapshotDirectory,
  temporaryLogDirectory,
} from './layout.ts'
import { addSegmentHeaderRecords, DurableLog, type LogDependencies, newSegmentId, writeAll } from './log.ts'
import type { HardState, Log, LogEntry, LogIdentity, RecoveredLogState } from './log-port.ts'
import { LogReplayState } from './log-state.ts'
import { createNodeDisk } from './node-disk.ts'
import type { SegmentInfo, SnapshotPosition } from './payload.ts'
import { type LogProblem, type LogScan, readEntries, readLog, type SegmentScan } from './read-log.ts'
import { type CheckedSnapshotFile, findNewestSnapshot } from './read-snapshots.ts'
import { alignToSector, headerBytes, recordType, sectorBytes } from './record.ts'
import { fillZeros } from './spare.ts'

/** The options of `openLog`. `disk` defaults to the real file system, and `segmentSizeBytes` to 64 MiB. */
export type OpenLogOptions = {
  readonly disk?: Disk | undefined
  /** The data directory. It is created if missing; its parent must exist. */
  readonly directory: string
  /** The identity for a new log. An existing log keeps its own and returns it in `recovered`. */
  readonly identity: LogIdentity
  /** The size of new segments. Existing ones keep theirs. */
  readonly segmentSizeBytes?: number | undefined
  /** Random bytes for segment ids. */
  readonly randomBytes?: (count: number) => Uint8Array
  /** A monotonic clock in milliseconds. */
  readonly monotonicMs?: () => number
  /** Called with the duration of each fdatasync. */
  readonly onSync?: (durationMs: number) => void
}

/** The number of `.broken` files (copies of torn tails) to keep. */
const brokenFilesMax = 8
/** A segment must hold its initial records, the end margin and a few small entries. */
const segmentSizeBytesMin = 4096

/**
 * Opens the log and holds its directory until `close`.
 *
 * @throws WalError `wal/in-use`, `wal/no-parent`, `wal/not-a-log`, `wal/newer-version`, `wal/corrupt` (nothing was changed), `wal/no-space`
 *   (no room for the first segment), `wal/broken` (the disk failed)
 */
export function openLog({
  disk = createNodeDisk(),
  directory,
  identity,
  segmentSizeBytes = 64 * 1024 * 1024,
  randomBytes = cryptoRandomBytes,
  monotonicMs = () => performance.now(),
  onSync = () => undefined,
}: OpenLogOptions): { readonly log: Log; readonly recovered: RecoveredLogState } {
  if (segmentSizeBytes < segmentSizeBytesMin || segmentSizeBytes % sectorBytes !== 0) {
    throw new RangeError(
      `segmentSizeBytes: a multiple of ${sectorBytes} from ${segmentSizeBytesMin}, not ${segmentSizeBytes}`,
    )
  }
  try {
    makeDirectory(disk, directory)
    const lock = disk.lock(directory)
    try {
      const deps: LogDependencies = { disk, directory, lock, segmentSizeBytes, randomBytes, monotonicMs, onSync }
      if (disk.stat(logDirectory(directory)) === undefined) return createLog(deps, identity)
      return recoverLog(deps)
    } catch (error) {
      cleanUpIgnoringErrors(() => lock.release())
      throw error
    }
  } catch (cause) {
    const hint = 'check the disk, and the permissions of the directory'
    throw toWalError(cause, `cannot open the log in ${directory}`, 'wal/broken', hint)
  }
}

type Opened = { readonly log: Log; readonly recovered: RecoveredLogState }

function makeDirectory(disk: Disk, directory: string): void {
  const found = disk.stat(directory)
  if (found === undefined) {
    try {
      disk.mkdir(directory)
    } catch (cause) {
      if (errnoOf(cause) !== 'ENOENT') throw cause
      throw new WalError('wal/no-parent', `${directory} cannot be made: there is no ${dirname(directory)}`, {
        hint: 'make that folder first, or see whether its disk is mounted',
        cause,
      })
    }
  } else if (found.kind !== 'directory') {
    throw notALog(directory, 'it is no directory')
  }
}

function createLog(deps: LogDependencies, identity: LogIdentity): Opened {
  const { disk, directory } = deps
  refuseForeign(disk, directory)
  flushParent(disk, directory)
  const building = temporaryLogDirectory(directory)
  if (disk.stat(building) === undefined) disk.mkdir(building)
  else for (const name of disk.list(building)) disk.unlink(join(building, name))
  const info: SegmentInfo = {
    id: newSegmentId(deps.randomBytes),
    previousId: '0'.repeat(16),
    number: 1,
    firstIndex: 1,
    previousTerm: 0,
    sizeBytes: deps.segmentSizeBytes,
    isRecycled: false,
    identity,
  }
  const state = new LogReplayState()
  const name = segmentName(info.number, info.firstIndex)
  const buffer = new BatchBuffer()
  withFile(disk, join(building, name), 'create', (first) => {
    fillZeros(first, 0, info.sizeBytes)
    writeAll(first, addSegmentHeaderRecords(buffer, 1, info, state.hardState, undefined), 0)
    first.sync()
  })
  disk.syncDirectory(building)
  if (disk.stat(snapshotDirectory(directory)) === undefined) disk.mkdir(snapshotDirectory(directory))
  disk.rename(building, logDirectory(directory))
  disk.syncDirectory(directory)
  const path = join(logDirectory(directory), name)
  const log = new DurableLog(deps, {
    info,
    file: disk.open(path, 'write'),
    offset: buffer.lengthBytes,
    nextSequence: buffer.nextSequence,
    isEnded: false,
    segments: [{ path, maxIndex: 0 }],
    terms: state.terms,
    hardState: state.hardState,
    snapshot: undefined,
  })
  const { hardState } = state
  const warnings = wideModes(disk, directory)
  return { log, recovered: { identity, isFresh: true, hardState, snapshot: undefined, entries: [], warnings } }
}

/** Syncs the parent even if the directory existed: the process that created it may have died before syncing. */
function flushParent(disk: Disk, directory: string): void {
  try {
    disk.syncDirectory(dirname(directory))
  } catch (error) {
    // A sandboxed service may see the parent as unreadable or read-only. It then did not create the directory itself.
    if (!['EACCES', 'EPERM', 'EINVAL', 'EROFS'].includes(errnoOf(error) ?? '')) throw error
  }
}

/** Refuses to create a log in a directory that has other content. */
function refuseForeign(disk: Disk, directory: string): void {
  const foreign = disk
    .list(directory)
    .filter((name) => !dataDirectoryEntries.includes(name) && !name.startsWith('.') && name !== 'lost+found')
  if (foreign.length > 0) throw notALog(directory, `it holds ${foreign.slice(0, 3).join(', ')}`)
  const snapshots = disk.stat(snapshotDirectory(directory)) === undefined ? [] : disk.list(snapshotDirectory(directory))
  if (snapshots.length === 0) return
  throw new WalError('wal/corrupt', `${directory} has snapshots but no log`, {
    hint: 'restore the folder "log" too, or start with an empty directory',
  })
}

/** @param repairs the warnings of an earlier pass, which ended by completing an interrupted change of segment */
function recoverLog(deps: LogDependencies, repairs: readonly string[] = []): Opened {
  const { disk, directory } = deps
  const folder = logDirectory(directory)
  const warnings = [...repairs]
  refuseUnknown(disk, folder)
  const reading = readLog(disk, folder)
  if (reading.problem !== undefined && reading.problem.kind !== 'torn') throw refusal(reading.problem)
  const last = reading.segments.at(-1)
  const info = last?.walk.info
  if (last === undefined || info === undefined || reading.identity === undefined) {
    throw corrupt(`${folder} has no segment`)
  }
  const findings = findNewestSnapshot(disk, snapshotDirectory(directory))
  const snapshot = chooseSnapshot(directory, findings, reading)
  const { state } = reading
  const positions = state.terms.matchesSnapshot(snapshot ?? { index: 0, term: 0 })
    ? state.positionsAfter(snapshot?.index ?? 0)
    : []
  const lastIndex = Math.max(state.terms.baseIndex + state.positions.length, snapshot?.index ?? 0)
  if (state.hardState.commit > lastIndex) {
    const what = `${folder}: entries up to ${state.hardState.commit} were committed, and the log ends with ${lastIndex}`
    throw corrupt(what)
  }

  // Modifications start here. Sync first: a process that died right after a rename left a name that is not durable.
  disk.syncDirectory(directory)
  disk.syncDirectory(folder)
  warnings.push(...setAsideSnapshots(disk, directory, findings))
  const file = disk.open(last.path, 'write')
  try {
    if (reading.problem?.kind === 'torn') warnings.push(setAsideTail(disk, folder, file, last, reading.problem))
    flushAgain(file, last)
    if (reading.pendingRename !== undefined) {
      file.close()
      disk.rename(reading.pendingRename.from, reading.pendingRename.to)
      return recoverLog(deps, warnings)
    }
    warnings.unshift(...wideModes(disk, directory))
    const log = new DurableLog(deps, {
      info,
      file,
      offset: last.walk.endOffset,
      nextSequence: last.walk.nextSequence,
      isEnded: last.walk.lastType === recordType.end,
      segments: reading.segments,
      terms: state.terms,
      hardState: state.hardState,
      snapshot: snapshot ?? state.snapshot,
    })
    if (snapshot !== undefined && !state.terms.matchesSnapshot(snapshot)) log.adopt(snapshot)
    const entries = readOnce(disk, reading.segments, positions, log)
    const { identity } = reading
    const hardState = advanceToSnapshot(state.hardState, snapshot)
    return { log, recovered: { identity, isFresh: false, hardState, snapshot, entries, warnings } }
  } catch (error) {
    cleanUpIgnoringErrors(() => file.close())
    throw error
  }
}

/** Raises the hard state to the snapshot's index and term, since a snapshot is committed state. */
function advanceToSnapshot(hardState: HardState, snapshot: SnapshotPosition | undefined): HardState {
  if (snapshot === undefined) return hardState
  const commit = Math.max(hardState.commit, snapshot.index)
  return snapshot.term > hardState.term
    ? { term: snapshot.term, votedFor: undefined, commit }
    : { ...hardState, commit }
}

/** Chooses the newest valid snapshot, provided that there is no gap between it and the log. */
function chooseSnapshot(
  directory: string,
  findings: readonly CheckedSnapshotFile[],
  { state }: LogScan,
): SnapshotPosition | undefined {
  const newer = findings.find(({ verdict }) => verdict.kind === 'newer-version')
  if (newer?.verdict.kind === 'newer-version') {
    throw newerVersionError(`${newer.path} has format version ${newer.verdict.version}`)
  }
  const whole = findings.find(({ verdict }) => verdict.kind === 'whole')
  const reach = state.terms.baseIndex
  if ((whole?.at.index ?? 0) >= reach) return whole?.at
  const broken = findings.filter(({ verdict }) => verdict.kind === 'damaged').map(({ path }) => path)
  const what =
    whole === undefined
      ? `the log in ${directory} begins after entry ${reach} and there is no snapshot that leads to it`
      : `the log in ${directory} begins after entry ${reach} and the newest whole snapshot is of ${whole.at.index}`
  throw corrupt(broken.length === 0 ? what : `${what}; damaged: ${broken.join(', ')}`)
}

function setAsideSnapshots(disk: Disk, directory: string, findings: readonly CheckedSnapshotFile[]): readonly string[] {
  const folder = snapshotDirectory(directory)
  if (disk.stat(folder) === undefined) {
    disk.mkdir(folder)
    disk.syncDirectory(directory)
  }
  const warnings: string[] = []
  for (const { path, verdict } of findings) {
    if (verdict.kind !== 'damaged') continue
    disk.rename(path, `${path}.broken`)
    warnings.push(`the snapshot ${path} is damaged at byte ${verdict.offset} (${verdict.what}): renamed to .broken`)
  }
  const names = disk.list(folder)
  for (const name of names) if (name.endsWith('.tmp')) disk.unlink(join(folder, name))
  const broken = names.filter((name) => name.endsWith('.broken'))
  for (const name of broken.slice(0, -brokenFilesMax)) disk.unlink(join(folder, name))
  disk.syncDirectory(folder)
  return warnings
}

/** Copies the bytes after the last complete batch to a `.broken` file, then overwrites them with zeros. */
function setAsideTail(
  disk: Disk,
  folder: string,
  file: DiskFile,
  segment: SegmentScan,
  { offset, endOffset }: { readonly offset: number; readonly endOffset: number },
): string {
  const remains = new Uint8Array(endOffset - offset)
  const got = readFully(file, remains, offset)
  const aside = freeName(disk, `${segment.path}.${offset}`)
  withFile(disk, aside, 'create', (copy) => {
    writeAll(copy, remains.subarray(0, got), 0)
    copy.sync()
  })
  const broken = disk.list(folder).filter((name) => name.endsWith('.broken'))
  for (const name of broken.slice(0, -brokenFilesMax)) disk.unlink(join(folder, name))
  disk.syncDirectory(folder)
  writeAll(file, new Uint8Array(got), offset)
  file.sync()
  return `${segment.path}: the last write is not whole: ${got} bytes from ${offset} on were set aside as ${aside}`
}

function freeName(disk: Disk, path: string): string {
  let [name, number] = [`${path}.broken`, 1]
  while (disk.stat(name) !== undefined) name = `${path}.${++number}.broken`
  return name
}

/**
 * Rewrites the last flush and syncs it. If the previous process died before or during fsync, those bytes are readable
 * from the page cache but may not be on disk, and the kernel may already consider them clean.
 */
function flushAgain(file: DiskFile, { walk }: SegmentScan): void {
  // Also rewrite the zeros that mark the log's end: in a reused segment, stale data there would look like damage.
  const endOffset = Math.min(alignToSector(walk.endOffset) + headerBytes, walk.info?.sizeBytes ?? walk.endOffset)
  const bytes = new Uint8Array(endOffset - walk.flushOffset)
  const count = file.read(bytes, walk.flushOffset)
  if (count !== bytes.length) throw new Error(`short read: ${count} of ${bytes.length} bytes from ${file.path}`)
  writeAll(file, bytes, walk.flushOffset)
  file.sync()
}

function* readOnce(
  disk: Disk,
  segments: readonly SegmentScan[],
  positions: readonly number[],
  log: DurableLog,
): Generator<LogEntry> {
  if (log.hasAppended) throw new Error('the entries that opening found are read before the first append')
  yield* readEntries(disk, segments, positions)
}

function refuseUnknown(disk: Disk, folder: string): void {
  if (disk.stat(folder)?.kind !== 'directory') throw notALog(folder, 'it is no directory')
  const unknown = disk.list(folder).filter((name) => !isLogFileName(name))
  if (unknown.length > 0) throw notALog(folder, `it holds ${unknown.slice(0, 3).join(', ')}`)
}

function refusal({ kind, path, offset, what }: Exclude<LogProblem, { kind: 'torn' }>): WalError {
  if (kind === 'not-a-log') return notALog(path, what)
  return kind === 'newer-version'
    ? newerVersionError(`${path}: ${what}`)
    : corrupt(`${path} is damaged at byte ${offset}: ${what}`)
}

const corrupt = (what: string): WalError =>
  new WalError('wal/corrupt', what, {
    hint: 'starting would lose acknowledged data: restore a backup; kvctl check DIRECTORY lists all damage',
  })

const notALog = (path: string, what: string): WalError =>
  new WalError('wal/not-a-log', `${path} is not the data directory of a log: ${what}`, {
    hint: 'choose another directory, or an empty one',
  })

/** Finds directories with permissions beyond 0700, and files with permissions beyond 0600. */
function wideModes(disk: Disk, directory: string): readonly string[] {
  const folders = [directory, logDirectory(directory), snapshotDirectory(directory)]
  const files = folders
    .slice(1)
    .flatMap((folder) =>
      disk.stat(folder)?.kind === 'directory' ? disk.list(folder).map((name) => join(folder, name)) : [],
    )
  return [...folders, ...files].flatMap((path) => {
    const mode = disk.stat(path)?.mode ?? 0
    return (mode & 0o077) === 0 ? [] : [`${path} has mode ${mode.toString(8).padStart(4, '0')}: others may read it`]
  })
}
