/**
 * A write-ahead log and its snapshots. `openLog` returns a synchronous log, meant for a dedicated thread: each batch is
 * one write, and flushed batches survive a kill or a power cut. A torn tail is repaired; corruption is refused.
 * `openSnapshots` writes and verifies snapshots. `inspectLog` reads a directory without locking it.
 * @packageDocumentation
 */
export { WalError, type WalErrorCode } from './errors.ts'
export type { HardState, Log, LogEntry, LogIdentity, RecoveredLogState, Snapshots, SnapshotWriter } from './log-port.ts'
export { type OpenLogOptions, openLog } from './open-log.ts'
export { type OpenSnapshotsOptions, openSnapshots } from './snapshots.ts'

// Read-only inspection of a directory that another process may have open.

export {
  type InspectedSegment,
  type InspectedSnapshot,
  inspectLog,
  type LogFinding,
  type LogInspection,
} from './inspect-log.ts'
export { createNodeDisk } from './node-disk.ts'

// The disk interface, so that tests can inject power cuts, full disks and I/O errors.

export { type AsyncDisk, type Disk, type DiskEntry, type DiskFile, type DiskLock, toAsyncDisk } from './disk.ts'
