/** The replica with its pipeline in one thread over a disk in memory, with clocks that the test sets. */
import type { StoreCommand, StoreOptions } from '@cluster/kv-store'
import { type Logger, seededRandom, silentLogger, silentMeter } from '@cluster/prelude'
import {
  applySnapshotLimitDefaults,
  createSingleThreadPipeline,
  type PeerTransport,
  type ProposalCancellation,
  type SnapshotLimits,
  type Timers,
} from '@cluster/replica/internal'
import { type Disk, openLog, openSnapshots, toAsyncDisk } from '@cluster/wal'
import type { ProposalResult } from '../src/replica/replica.ts'
import { type RunningReplica, startStoreReplica } from '../src/replica/store-replica.ts'

export type LocalReplicaOptions = {
  readonly disk: Disk
  readonly origin: number
  readonly clock?: TestClock
  readonly limits?: Partial<SnapshotLimits>
  readonly onFatal?: (error: Error) => void
  readonly log?: Logger
  readonly isForcedNewCluster?: boolean
  readonly storeOptions?: StoreOptions | undefined
  readonly quotaBytes?: number
  readonly recentMax?: number | undefined
  /** Default: a member that is alone. */
  readonly member?: { readonly id: string; readonly peers: PeerTransport; readonly founding: Uint8Array | null }
}

/** Wall and monotonic time, each moved by the test, and timers that follow the monotonic one. */
export type TestClock = {
  wallMs: number
  elapsedMs: number
  readonly nowMs: () => number
  readonly monotonicMs: () => number
  readonly timers: Timers
  /** Time goes by: timers that are due call back, in order. */
  readonly pass: (ms: number) => void
}

export function createTestClock(wallMs = Date.UTC(2026, 10, 21)): TestClock {
  let waiting: { readonly atMs: number; readonly callback: () => void }[] = []
  const clock: TestClock = {
    wallMs,
    elapsedMs: 1000,
    nowMs: () => clock.wallMs,
    monotonicMs: () => clock.elapsedMs,
    timers: {
      after: (ms, callback) => {
        const timer = { atMs: clock.elapsedMs + ms, callback }
        waiting.push(timer)
        return () => {
          waiting = waiting.filter((other) => other !== timer)
        }
      },
      nextTurn: (callback) => {
        setImmediate(callback)
      },
    },
    pass: (ms) => {
      const untilMs = clock.elapsedMs + ms
      clock.wallMs += ms
      for (;;) {
        const [next] = waiting.filter(({ atMs }) => atMs <= untilMs).sort((left, right) => left.atMs - right.atMs)
        if (next === undefined) break
        waiting = waiting.filter((other) => other !== next)
        clock.elapsedMs = Math.max(clock.elapsedMs, next.atMs)
        next.callback()
      }
      clock.elapsedMs = untilMs
    },
  }
  return clock
}

export const dataDirectory = '/data/store'

/** Opens what is on the disk. */
export function openLocalReplica({
  disk,
  origin,
  clock = createTestClock(),
  limits = {},
  onFatal = () => undefined,
  log = silentLogger,
  isForcedNewCluster,
  recentMax,
  storeOptions = {},
  quotaBytes,
  member,
}: LocalReplicaOptions): Promise<RunningReplica> {
  const opened = openLog({
    disk,
    directory: dataDirectory,
    identity: { clusterId: 'c1', memberId: member?.id ?? 'a1', extra: '' },
    segmentSizeBytes: 16 * 1024,
    randomBytes: (count) => new Uint8Array(count).fill(origin),
    monotonicMs: clock.monotonicMs,
  })
  return startStoreReplica({
    pipeline: createSingleThreadPipeline({
      opened,
      origin,
      monotonicMs: clock.monotonicMs,
      peers: member?.peers,
      founding: member?.founding,
      random: seededRandom(origin),
      recentMax,
      // A turn is a turn; waiting longer is left to the test.
      schedule: (callback, afterMs) => {
        if (afterMs > 0) return clock.timers.after(afterMs, callback)
        const immediate = setImmediate(callback)
        return () => clearImmediate(immediate)
      },
      sizes: { proposalsBytes: 65_536, appendsBytes: 65_536, committedBytes: 16_384 },
    }),
    snapshots: openSnapshots({ disk: toAsyncDisk(disk), directory: dataDirectory, keep: 2 }),
    clock,
    timers: clock.timers,
    log,
    meter: silentMeter,
    directory: dataDirectory,
    snapshotLimits: applySnapshotLimitDefaults(limits),
    storeOptions,
    quotaBytes,
    entryBytesMax: 8192,
    proposalTimeoutMs: 7000,
    isForcedNewCluster,
    onFatal,
  })
}

export const propose = (
  replica: RunningReplica,
  command: StoreCommand,
  caller?: ProposalCancellation,
): Promise<ProposalResult> => new Promise((resolve) => replica.propose(command, resolve, caller))

export const set = (key: string, value: string, deadlineMs?: number): StoreCommand => ({
  kind: 'set',
  path: `/1/${key}`,
  value,
  isDirectory: false,
  deadlineMs,
  isRefresh: false,
})

export const append = (value: string): StoreCommand => ({
  kind: 'create-in-order',
  path: '/1/queue',
  value,
  isDirectory: false,
  deadlineMs: undefined,
})
