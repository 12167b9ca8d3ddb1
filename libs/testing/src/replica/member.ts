/** One machine of a simulated cluster: the real replica, Raft and log, on a disk in memory and in virtual time. */
import { seededRandom, silentLogger, silentMeter } from '@cluster/prelude'
import type { StateMachine } from '@cluster/replica'
import {
  applySnapshotLimitDefaults,
  type CommandEnvelope,
  type CommandEnvelopeResult,
  commandEnvelopeCodec,
  createSingleThreadPipeline,
  decodePeerMessage,
  encodeInitialMembers,
  encodePeerMessage,
  entryBytesMaxForSegment,
  type PeerMessage,
  type RunningReplica,
  startReplica,
  wrapWithMemberList,
} from '@cluster/replica/internal'
import { openLog, openSnapshots, type Snapshots, toAsyncDisk } from '@cluster/wal'
import { createMemoryDisk, dropAllUnsyncedWrites } from '../fakes/memory-disk.ts'
import { Process } from '../sim/process.ts'
import type { SimulationEnvironment } from '../sim/world.ts'

const directory = '/data/replica'
const segmentSizeBytes = 64 * 1024
const ringBytes = 4 * segmentSizeBytes
/** The wall time at the beginning of every run: 2020-01-01. */
const epochMs = 1_577_836_800_000
const bytesCodec = { encode: (bytes: Uint8Array) => bytes, decode: (bytes: Uint8Array) => bytes }

export type MemberOptions<Outcome, Instance> = {
  readonly id: string
  readonly ids: readonly string[]
  readonly world: SimulationEnvironment
  /** The inbox of each member's latest process. */
  readonly network: Map<string, (frame: Uint8Array) => void>
  readonly createInstance: () => Instance & { readonly checked: StateMachine<Uint8Array, Outcome> }
  readonly onFatal: (error: unknown) => void
}

export function createMember<Outcome, Instance>(options: MemberOptions<Outcome, Instance>) {
  const { id, ids, world, network, createInstance, onFatal } = options
  const { timeline, random } = world
  const monotonicMs = (): number => timeline.nowMs
  let disk = createMemoryDisk(['/data'])
  let current: ReturnType<typeof launch> | undefined

  function launch() {
    const process = new Process(world)
    const { after } = process
    const instance = createInstance()
    const inbox: PeerMessage[] = []
    let onMessage = (): void => undefined
    network.set(id, (frame) =>
      process.run(() => {
        inbox.push(decodePeerMessage(frame))
        onMessage()
      }),
    )
    const origin = Math.floor(random.next() * 2 ** 32)
    const randomBytes = (count: number) => Uint8Array.from({ length: count }, () => random.next() * 256)
    const identity = { clusterId: 'simulated', memberId: id, extra: '' }
    const pipeline = createSingleThreadPipeline({
      opened: openLog({ disk, directory, identity, segmentSizeBytes, randomBytes, monotonicMs }),
      origin,
      monotonicMs,
      founding: encodeInitialMembers(ids.map((id) => ({ id, peerUrls: [`http://${id}`] }))),
      random: seededRandom(origin),
      recentMax: world.drawn.snapshotEvery,
      schedule: (callback, afterMs) => after(afterMs, callback),
      sizes: { proposalsBytes: ringBytes, appendsBytes: ringBytes, committedBytes: ringBytes },
      peers: {
        send(message) {
          const frame = Buffer.concat(encodePeerMessage(message))
          if (process.isAlive) world.carry(message, () => network.get(message.to)?.(new Uint8Array(frame)))
        },
        take: () => inbox.shift(),
        hasMessage: () => inbox.length > 0,
        onMessage(callback) {
          onMessage = callback
        },
        know: () => undefined,
      },
    })
    const { machine, membership } = wrapWithMemberList(instance.checked, bytesCodec)
    const snapshots = openSnapshots({ disk: toAsyncDisk(disk), directory, keep: 2 })
    const fail = (error: unknown): void => void (process.isAlive && onFatal(error))
    const state: { replica?: RunningReplica<CommandEnvelope, CommandEnvelopeResult<Outcome>> } = {}
    startReplica({
      machine,
      membership,
      codec: commandEnvelopeCodec,
      pipeline,
      directory,
      memberId: id,
      snapshots: slowToWrite(snapshots, () => new Promise((resolve) => after(50 * random.next(), resolve))),
      snapshotLimits: applySnapshotLimitDefaults({
        entryCount: world.drawn.snapshotEvery,
        entriesKept: world.drawn.entriesKept,
      }),
      waitingLimits: { waitingWritesMax: 1024, waitingBytesMax: 2 ** 24 },
      entryBytesMax: entryBytesMaxForSegment(segmentSizeBytes),
      proposalTimeoutMs: 3000,
      clock: { monotonicMs, nowMs: () => epochMs + timeline.nowMs },
      timers: { after, nextTurn: (callback) => void after(0, callback) },
      log: silentLogger,
      meter: silentMeter,
      metricsPrefix: 'replica',
      onFatal: fail,
    }).then((replica) => Object.assign(state, { replica }), fail)
    return { process, instance, state }
  }

  return {
    id,
    instance: (): Instance | undefined => current?.instance,
    /** Undefined while the member is down, starting or paused. */
    replica: () => (current?.process.isPaused === false ? current.state.replica : undefined),
    turnCount: (): number => current?.process.turnCount ?? 0,
    start(): void {
      if (current !== undefined) return
      world.say(`${id} starts`)
      current = launch()
    },
    losePower(): void {
      if (current === undefined) return
      world.say(`${id} loses power`)
      current.process.end()
      current = undefined
      disk = disk.crash(dropAllUnsyncedWrites)
    },
    pause(durationMs: number): void {
      if (current?.process.isPaused !== false) return
      world.say(`${id} is paused for ${durationMs.toFixed(0)} ms`)
      current.process.pause(durationMs)
    },
  }
}

/** Lets commands be applied between the parts of a snapshot, as on a real disk. */
const slowToWrite = (snapshots: Snapshots, delay: () => Promise<void>): Snapshots => ({
  ...snapshots,
  async create(at) {
    const writer = await snapshots.create(at)
    return { ...writer, write: (part) => writer.write(part).then(delay) }
  },
})
