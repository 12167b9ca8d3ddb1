/** Starts a whole member: opens its directory and its port, starts the threads, and catches up with the cluster. */

import { existsSync } from 'node:fs'
import {
  assert,
  createHandle,
  type Handle,
  argumentRules as is,
  type Logger,
  type Meter,
  silentLogger,
  silentMeter,
  systemClock,
} from '@cluster/prelude'
import { openSnapshots } from '@cluster/wal'
import { startReplica } from './apply/replica-loop.ts'
import { applySnapshotLimitDefaults, type RunningReplica, type SnapshotLimits } from './apply/replica-options.ts'
import { machineRules, openRules, snapshotRules, validate } from './arguments.ts'
import {
  type ClusterSettings,
  checkNewMember,
  type ResolvedClusterSettings,
  resolveClusterSettings,
} from './cluster-settings.ts'
import { type ElectionTiming, proposalTimeoutMsFor } from './consensus/timing.ts'
import { NotCommitted } from './errors.ts'
import { createForceNewClusterMarker } from './force-marker.ts'
import { randomLogIncarnationId } from './incarnation.ts'
import type { MembershipChangeOptions, ReplicaStatus } from './replica.ts'
import type { StateMachine } from './state-machine.ts'
import { entryBytesMaxForSegment, openPipeline } from './threads/open-pipeline.ts'
import { systemTimers } from './timers.ts'
import { assertQuorumIsLost } from './transport/probe-cluster.ts'
import {
  type Codec,
  type CommandEnvelope,
  type CommandEnvelopeResult,
  commandEnvelopeCodec,
  commandEnvelopeKind,
  jsonCodec,
  type Member,
  type StateMachineWithMembers,
  wrapWithMemberList,
} from './with-membership.ts'

/** The options of `openReplica`: the cluster, a data directory, and the state machine to replicate. */
export type OpenReplicaOptions<Command, Outcome> = ClusterSettings & {
  /** The directory for log and snapshots. It is created if its parent exists. Only one process can use it at a time. */
  readonly directory: string
  readonly machine: StateMachine<Command, Outcome>
  /** Encodes commands for the log. Default: JSON. */
  readonly codec?: Codec<Command> | undefined
  /**
   * Makes this member a one-member cluster with the data that it has. Use it only if the majority is permanently lost.
   * It acts once: it is ignored until the member has been started without it, and on an empty directory.
   */
  readonly isForcedNewCluster?: boolean | undefined
  /** Aborts the start, which otherwise waits until a majority runs. */
  readonly signal?: AbortSignal | undefined
  readonly timing?: ElectionTiming | undefined
  /** How long a command waits at most for its commit; default 7 s. */
  readonly proposalTimeoutMs?: number | undefined
  readonly snapshots?: Partial<SnapshotLimits> | undefined
  /** Size of the log's files, the same on all members; default 16 MiB. A command must fit into one. */
  readonly segmentSizeBytes?: number | undefined
  /** For bundled programs: the built file of `@cluster/replica/worker`. */
  readonly workerFile?: string | URL | undefined
  readonly log?: Logger | undefined
  readonly meter?: Meter | undefined
  /** Called after each batch of commands or a snapshot, with the last applied index. Not called during recovery. */
  readonly onApplied?: ((index: number) => void) | undefined
  /** Called when the leader changes; `leaderId` is undefined during an election. The first leader is in `status`. */
  readonly onLeaderChange?: ((leaderId: string | undefined) => void) | undefined
  /** Called once when this member was removed, or its disk or state machine has failed. The caller should `close`. */
  readonly onFatal?: ((error: Error) => void) | undefined
}

/**
 * A running member. A call that times out or is refused rejects with `NotCommitted`. `close` waits up to `graceMs`
 * (default 2000) for pending commands, transfers leadership, and closes the port and the log.
 */
export interface Replica<Command, Outcome> extends Handle<[graceMs?: number]> {
  /**
   * Resolves when the command is on the disks of a majority, and applied here. Any member takes commands. When `signal`
   * fires, the call rejects with the failure `aborted`, and the command is no longer sent to a leader.
   */
  readonly propose: (command: Command, options?: { readonly signal?: AbortSignal | undefined }) => Promise<Outcome>
  /**
   * Resolves when this member has applied everything that any member had acknowledged before the call. Call it before a
   * linearizable read. It uses Raft's ReadIndex and writes nothing.
   */
  readonly catchUp: () => Promise<void>
  readonly status: ReplicaStatus
  /** The cluster's members as of the last applied entry, sorted by ID. */
  readonly members: readonly Member[]
  /** Adds a member as a learner. Start its process with the `joins` option; it is promoted once it has caught up. */
  readonly addMember: (member: Pick<Member, 'id' | 'url'>) => Promise<void>
  /** Removes a member permanently. Rejects with `replica/quorum-at-risk` if that would cost the majority. */
  readonly removeMember: (id: string, options?: MembershipChangeOptions) => Promise<void>
  /** Writes a snapshot now. A failure is logged. */
  readonly snapshot: () => Promise<void>
}

/**
 * Resolves when a majority runs, and the state machine has everything that was committed before.
 *
 * @throws ReplicaError, such as `replica/invalid-argument` and `replica/invalid-member`; `wal/…` for the directory;
 *   `http/…` for the port. `isReplicaError` recognises all of them. Everything is closed again after an error.
 */
export async function openReplica<Command, Outcome>(
  options: OpenReplicaOptions<Command, Outcome>,
): Promise<Replica<Command, Outcome>> {
  validate.options('options', options, openRules satisfies Record<keyof typeof options, unknown>)
  validate.members('options.machine', options.machine, machineRules)
  validate.options('options.snapshots', options.snapshots ?? {}, snapshotRules)
  const codec: Codec<Command> = options.codec ?? jsonCodec
  const place = resolveClusterSettings(options)
  const state = wrapWithMemberList(options.machine, codec)
  const running = await start(options, place, state)
  const catchUp = (): Promise<void> =>
    new Promise((resolve, reject) => {
      running.readIndex((failure) => (failure === undefined ? resolve() : reject(new NotCommitted('a read', failure))))
    })
  const handle = createHandle((graceMs: number = 2000) => running.close(graceMs))
  try {
    const self: Member = { id: options.id, url: place.url, hasStarted: true }
    const known = state.members().find(({ id }) => id === self.id)
    if (known?.hasStarted !== true || known.url !== self.url)
      await commit(running, { kind: commandEnvelopeKind.started, content: jsonCodec.encode(self) })
  } catch (error) {
    await handle.close()
    throw error
  }
  return {
    propose: async (command, { signal } = {}) => {
      const result = await commit(running, envelopeOf(command, codec), signal)
      assert(result !== undefined, 'a command has an outcome')
      return result.outcome
    },
    catchUp,
    get status() {
      return running.status
    },
    get members() {
      return state.members()
    },
    addMember: async (member) => {
      validate.members('member', member, { id: is.string, url: is.string })
      const { id, url } = member
      await catchUp()
      checkNewMember({ id, url }, state.members(), options.tls)
      await running.changeMembers({ kind: 'add', id, peerUrls: [url] })
    },
    removeMember: async (id, changeOptions) => {
      validate.argument('id', id, is.string)
      await catchUp()
      await running.changeMembers({ kind: 'remove', id }, changeOptions)
    },
    snapshot: () => running.snapshot(),
    ...handle,
  }
}

async function start<Command, Outcome>(
  options: OpenReplicaOptions<Command, Outcome>,
  { clusterId, founding, peerPort }: ResolvedClusterSettings,
  { machine, membership }: StateMachineWithMembers<Outcome>,
): Promise<RunningReplica<CommandEnvelope, CommandEnvelopeResult<Outcome>>> {
  const { id, directory, segmentSizeBytes = 16 * 2 ** 20, log = silentLogger } = options
  const pipeline = await openPipeline({
    workerFile: options.workerFile ?? usualWorker(log),
    log: { directory, identity: { clusterId, memberId: id, extra: randomLogIncarnationId() }, segmentSizeBytes },
    founding,
    peerPort: { ...peerPort, directory },
    timing: options.timing,
    monotonicMs: systemClock.monotonicMs,
    say: (text) => log.info(text),
  })
  return startReplica({
    machine,
    membership,
    codec: commandEnvelopeCodec,
    pipeline,
    directory,
    memberId: id,
    snapshots: openSnapshots({ directory }),
    snapshotLimits: applySnapshotLimitDefaults(options.snapshots ?? {}),
    waitingLimits: { waitingWritesMax: 16_384, waitingBytesMax: 64 * 2 ** 20 },
    entryBytesMax: entryBytesMaxForSegment(segmentSizeBytes),
    proposalTimeoutMs: options.proposalTimeoutMs ?? proposalTimeoutMsFor(),
    isForcedNewCluster: options.isForcedNewCluster,
    forceMarker: createForceNewClusterMarker(directory),
    beforeForcing: (view, lastIndex) => assertQuorumIsLost(view, lastIndex, options.tls),
    signal: options.signal,
    clock: systemClock,
    timers: systemTimers,
    log,
    meter: options.meter ?? silentMeter,
    metricsPrefix: 'replica',
    onApplied: options.onApplied,
    onLeaderChange: options.onLeaderChange,
    onFatal: (error) => options.onFatal?.(error),
  })
}

/** The worker file beside this module. It is missing when the program runs from source or from a bundle. */
function usualWorker(log: Logger): URL | undefined {
  // `import.meta.url` is undefined in a CommonJS bundle.
  const file = import.meta.url === undefined ? undefined : new URL('./worker.js', import.meta.url)
  if (file !== undefined && existsSync(file)) return file
  log.warn('the replica runs in the main thread: its worker file was not found', {
    hint: 'build @cluster/replica/worker as a file of its own and give its path as workerFile',
  })
  return undefined
}

function envelopeOf<Command>(command: Command, codec: Codec<Command>): CommandEnvelope {
  try {
    // Copied, because the codec may reuse its buffer.
    return { kind: commandEnvelopeKind.command, content: new Uint8Array(codec.encode(command)) }
  } catch (cause) {
    throw new NotCommitted('a command', 'not-encodable', cause)
  }
}

const commit = <Outcome>(
  running: RunningReplica<CommandEnvelope, Outcome>,
  envelope: CommandEnvelope,
  signal?: AbortSignal,
): Promise<Outcome> =>
  new Promise((resolve, reject) => {
    running.propose(
      envelope,
      (settled) => {
        if (settled.kind === 'applied') resolve(settled.outcome)
        else reject(new NotCommitted('a command', settled.failure))
      },
      signal,
    )
  })
