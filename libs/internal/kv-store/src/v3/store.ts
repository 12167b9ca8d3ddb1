/** The MVCC store: dispatches commands, and holds the rules for compaction, leases and alarms. */
import type { Latin1Codec } from '@cluster/prelude'
import { portableLatin1Codec } from '@cluster/prelude'
import { type Alarm, type LeaseId, type MvccCommand, type MvccErrorCode, type MvccOutcome, refuse } from './command.ts'
import { pinHistory } from './pinned-history.ts'
import { hashHistory, loadContent, SnapshotReader, writeSnapshot } from './snapshot.ts'
import { State } from './state.ts'
import type { CommandTime, MvccStore } from './store-port.ts'
import { checkRevision, runOperation } from './txn.ts'
import { growthBytesOf, isReadOnly, leaseBytes } from './validate.ts'
import { WatcherHub } from './watcher-hub.ts'

/** None of these changes a result. Tests and simulations make the sizes small. */
export type MvccStoreOptions = {
  /** Converts keys to bytes and back. The default is portable, and slower than `Buffer`. */
  readonly codec?: Latin1Codec | undefined
  /** The keys in a node of the index; at least 4. Default 64. */
  readonly nodeKeysMax?: number | undefined
  /** The changes that a watcher queues, and that one call of `take` or `reclaim` looks at. Default 1,000. */
  readonly sliceChangesMax?: number | undefined
  /** The size of a snapshot's parts, on which their bytes depend. Default 256 KiB. */
  readonly partBytes?: number | undefined
}

/** Creates an empty store at revision 1. */
export function createMvccStore({
  codec = portableLatin1Codec,
  nodeKeysMax = 64,
  sliceChangesMax = 1000,
  partBytes = 256 * 1024,
}: MvccStoreOptions = {}): MvccStore {
  const options = { codec, nodeKeysMax, sliceChangesMax, partBytes }
  let state = new State(options)
  const hub = new WatcherHub(state)
  // The casts: each result has the kind of its command, which the compiler cannot follow through a `switch`.
  return {
    get revision() {
      return state.revision
    },
    get compactRevision() {
      return state.compactRevision
    },
    get alarms() {
      return state.alarms
    },
    get leases() {
      return state.leases
    },
    get sizeInUseBytes() {
      return state.table.sizeInUseBytes + state.leases.size * leaseBytes
    },
    get stats() {
      const { index, table } = state
      const { sizeInUseBytes } = this
      const sizeBytes = sizeInUseBytes + table.sizeBytes - table.sizeInUseBytes
      return { keys: index.size, sizeBytes, sizeInUseBytes, ...hub.counts }
    },
    apply: (command, at) => {
      const code = checkAlarms(state, command)
      return (code === undefined ? apply(state, hub, command, at) : refuse(code)) as MvccOutcome<typeof command>
    },
    read: (request) => runOperation(state, request) as MvccOutcome<typeof request>,
    watch: (request, wake) => hub.watch(request, wake),
    reclaim: () => state.reclaim(),
    *hash(revision) {
      const { compactRevision } = state
      const code = revision > 0 ? checkRevision(state, revision) : undefined
      if (code !== undefined) return refuse(code)
      return {
        kind: 'hash',
        hash: yield* hashHistory(state, revision > 0 ? revision : state.revision),
        compactRevision,
      }
    },
    *snapshot() {
      yield* writeSnapshot(state)
    },
    pinHistory: () => pinHistory(state),
    *versions() {
      const history = pinHistory(state)
      try {
        yield* history.versions()
      } finally {
        history.close()
      }
    },
    load: (content) => {
      state = loadContent(new State(options), content)
      hub.skipTo(state)
    },
    bumpRevision: (by) => {
      state.revision += by
      state.compactRevision = state.revision
    },
    restore: () => {
      const reader = new SnapshotReader(new State(options))
      return {
        add: (part) => reader.add(part),
        finish: () => {
          state = reader.finish()
          hub.skipTo(state)
        },
      }
    },
  }
}

function checkAlarms(state: State, command: MvccCommand): MvccErrorCode | undefined {
  if (state.alarms.length === 0 || command.kind === 'alarm' || command.kind === 'lease-renew') return undefined
  if (hasAlarm(state, 'corrupt')) return isReadOnly(command) ? undefined : 'corrupt'
  return growthBytesOf(command) > 0 ? 'no-space' : undefined
}

const hasAlarm = (state: State, type: Alarm['type']): boolean => state.alarms.some((alarm) => alarm.type === type)

function apply(state: State, hub: WatcherHub, command: MvccCommand, at: CommandTime): MvccOutcome {
  const { leases } = state
  switch (command.kind) {
    case 'range':
    case 'put':
    case 'delete-range':
    case 'txn':
      return runOperation(state, command)
    case 'compact':
      if (command.revision <= state.compactRevision) return refuse('compacted')
      if (command.revision > state.revision) return refuse('future-revision')
      // A watcher has until the next compaction to take its queue.
      hub.dropQueuesBefore(state.compactRevision)
      state.compactRevision = command.revision
      return { kind: command.kind, revision: state.revision }
    case 'lease-grant': {
      if (command.id === 0n) return refuse('lease-not-found')
      if (leases.has(command.id)) return refuse('lease-exists')
      const ttlSeconds = Math.max(command.ttlSeconds, 1)
      state.addLease(command.id, ttlSeconds, deadlineOf(ttlSeconds, at.timeMs))
      return { kind: command.kind, revision: state.revision }
    }
    case 'lease-revoke':
      return revoke(state, command.id) ? { kind: command.kind, revision: state.revision } : refuse('lease-not-found')
    case 'lease-renew': {
      const ttlsSeconds = command.ids.map((id) => {
        const lease = leases.get(id)
        // A delayed entry never shortens a lease.
        if (lease !== undefined) lease.deadlineMs = Math.max(lease.deadlineMs, deadlineOf(lease.ttlSeconds, at.timeMs))
        return lease?.ttlSeconds ?? 0
      })
      return { kind: command.kind, revision: state.revision, ttlsSeconds }
    }
    case 'alarm': {
      const { action, alarm } = command
      const isOther = ({ memberId, type }: Alarm): boolean => memberId !== alarm.memberId || type !== alarm.type
      const wasActive = !state.alarms.every(isOther)
      if (action === 'deactivate') state.alarms = state.alarms.filter(isOther)
      else if (!wasActive) state.alarms = [...state.alarms, alarm]
      return { kind: command.kind, revision: state.revision, alarms: action === 'activate' || wasActive ? [alarm] : [] }
    }
    default:
      return command satisfies never
  }
}

const deadlineOf = (ttlSeconds: number, timeMs: number): number => Math.ceil(timeMs) + ttlSeconds * 1000

/** Ends a lease, and deletes its keys in one revision. Returns false if there is no such lease. */
function revoke(state: State, id: LeaseId): boolean {
  const lease = state.leases.get(id)
  if (lease === undefined) return false
  state.leases.delete(id)
  const revision = state.revision + 1
  for (const key of [...lease.keys].sort()) state.delete(key, revision)
  return true
}
