/**
 * A machine with one member of the store on it: the real replica, consensus and log of `kvd`, in one thread, over a disk in
 * memory. It can lose its power or its process at every operation of the disk, be restarted, and stand still.
 */

import { bootstrap, type RunningReplica, startStoreReplica } from '@cluster/kv-server/one-thread'
import { isClusterError, type Logger, seededRandom, silentMeter } from '@cluster/prelude'
import {
  createLocalPipeline,
  encodePeerMessage,
  fullSnapshotLimits,
  type MemberStatus,
  type PeerMessage,
  type Peers,
  type Pipeline,
  type Timers,
} from '@cluster/replica/parts'
import { broken, type World } from '@cluster/testing/sim'
import { openSnapshots } from '@cluster/wal'
import type { LogChecker } from './log-checker.ts'
import { directory, MachineDisk } from './machine-disk.ts'

export type MachineOptions = {
  readonly id: string
  readonly world: World
  readonly logJudge: LogChecker
  /** The data of entry 1; null if the member joins a running cluster. */
  readonly founding: Uint8Array | null
  readonly send: (message: PeerMessage, bytes: Uint8Array) => void
  /** The store's index of the latest answer that any client got. */
  readonly answeredAt: () => number
  /** Called when the member starts serving clients. */
  readonly onServing: (machine: Machine) => void
  /** Called when the member exits for a reason other than an injected fault or its removal. */
  readonly onFailure: (error: unknown) => void
  /** Runs a check, so that the code under test cannot swallow what it throws. */
  readonly check: (run: () => void) => void
}

/** The simulated duration of one event loop turn. Without it, virtual time would not advance. */
const turnMs = 0.02

export const peerUrlsOf = (id: string): readonly string[] => [`http://${id}:2380`]

export class Machine {
  readonly id: string
  readonly #options: MachineOptions
  readonly disk: MachineDisk
  /** Incremented when the process ends, so that timers of an earlier process do nothing. */
  #life = 0
  #isUp = false
  /** The callbacks that became due while the machine was paused; undefined if it is not paused. */
  #missed: (() => void)[] | undefined
  #replica: RunningReplica | undefined
  #inbox: PeerMessage[] = []
  #onMessage = (): void => undefined
  /** The speed of the machine's clocks relative to virtual time. `wallAheadMs` is the offset of its wall clock. */
  readonly #rate: number
  wallAheadMs = 0
  /** The thread of its store lags behind consensus. */
  readonly #hasSlowStore: boolean
  /** The value of `answeredAt` when the process started. */
  answeredBefore = 0
  /** It has ended for good, because it was removed. */
  isRemoved = false
  /** The membership state that the peer port has been given. */
  known:
    | {
        readonly removed: readonly string[]
        readonly incarnation: string | undefined
        readonly status: () => MemberStatus
      }
    | undefined
  /** It has written itself into the list of members. */
  isRegistered = false
  /** How far the cluster's time is ahead of virtual time, according to the leader's last message. */
  #heardAheadMs: number | undefined

  constructor(options: MachineOptions) {
    this.id = options.id
    this.#options = options
    const { random, faults } = options.world
    this.#rate = 1 + (random.next() * 2 - 1) * Math.min(faults.skew, 0.005)
    this.#hasSlowStore = faults.applyMs > 0
    const crash = (when: string): void => this.crash(options.world.downMs(), when)
    this.disk = new MachineDisk({ ...options, crash, audit: () => this.#audit() })
    this.#start()
  }

  /** Undefined while the member is down, starting or paused. */
  get replica(): RunningReplica | undefined {
    return this.#missed === undefined ? this.#replica : undefined
  }

  /** Schedules a callback, which runs only if the same process is still alive. */
  #after(life: number, ms: number, run: () => void): () => void {
    let isCancelled = false
    const runInLife = (): void => {
      if (life !== this.#life || isCancelled) return
      if (this.#missed === undefined) run()
      else this.#missed.push(runInLife)
    }
    this.#options.world.timeline.after(Math.max(ms, turnMs), runInLife)
    return () => {
      isCancelled = true
    }
  }

  #start(): void {
    const { world, answeredAt, onFailure } = this.#options
    const life = this.#life
    this.#isUp = true
    this.answeredBefore = answeredAt()
    const ended = (error: unknown): void => {
      // The power may be cut while the log is opened.
      if (life !== this.#life) return
      this.isRemoved = isClusterError(error, 'kv-server/removed')
      const isDisk = isClusterError(error, 'wal/no-space')
        ? this.disk.hasFailed || (this.disk.isFull && this.known === undefined)
        : this.disk.hasFailed && isClusterError(error, 'wal/broken')
      if (this.isRemoved || isDisk) this.#endProcess(`ends: ${error}`, 200 + world.downMs())
      else onFailure(error)
    }
    this.#serve(life, ended).catch(ended)
  }

  async #serve(life: number, onFatal: (error: Error) => void): Promise<void> {
    const { id, world, onServing } = this.#options
    const { random, timeline, faults } = world
    const monotonicMs = (): number => 1_000 + timeline.nowMs * this.#rate
    // Machines synchronize their clocks at boot. Later clock jumps must not affect the store.
    this.wallAheadMs = random.next() * 100 + timeline.nowMs - monotonicMs()
    const after: Timers['after'] = (ms, callback) => this.#after(life, ms, callback)
    const replica = await startStoreReplica({
      pipeline: this.#openPipeline(life, monotonicMs),
      snapshots: openSnapshots({ disk: this.disk.forSnapshots(after), directory, keep: 2 }),
      clock: { monotonicMs, nowMs: () => 1.8e12 + this.wallAheadMs + monotonicMs() },
      timers: { after, nextTurn: (callback) => void after(0, callback) },
      log: this.#log,
      meter: silentMeter,
      directory,
      snapshotLimits: fullSnapshotLimits({ entryCount: faults.snapshotEvery, entriesKept: faults.entriesKept }),
      storeOptions: { partBytesMax: 16_384 },
      entryBytesMax: 8192,
      proposalTimeoutMs: 7000,
      onFatal,
    })
    if (life !== this.#life) return
    this.#replica = replica
    onServing(this)
    try {
      await bootstrap(replica, {
        name: id,
        peerUrls: peerUrlsOf(id),
        clientUrls: [],
        clusterToken: '',
        clusterVersion: '2.3.0',
      })
      this.isRegistered = true
    } catch (error) {
      // Its writes may time out, like those of any client.
      if (!isClusterError(error, 'kv-server/start-failed') && !isClusterError(error, 'kv-server/not-committed'))
        throw error
    }
  }

  #openPipeline(life: number, monotonicMs: () => number): Pipeline {
    const { id, world, founding, logJudge, check } = this.#options
    const opened = this.disk.openLog(monotonicMs)
    const append = opened.log.append.bind(opened.log)
    opened.log.append = (batch) => {
      check(() => logJudge.appended(id, batch.entries))
      append(batch)
    }
    const origin = Math.floor(world.random.next() * 2 ** 32)
    const pipeline = createLocalPipeline({
      opened,
      origin,
      monotonicMs,
      peers: this.#joinNetwork(life),
      founding,
      random: seededRandom(origin),
      recentMax: world.faults.snapshotEvery,
      schedule: (callback, afterMs) => this.#after(life, afterMs, callback),
      sizes: { proposalsBytes: 65_536, appendsBytes: 65_536, committedBytes: 16_384 },
      atDisk: (log) => this.disk.slow(log),
    })
    if (!this.#hasSlowStore) return pipeline
    const { whenWork } = pipeline
    const late = (work: () => void): void =>
      whenWork(() => this.#after(life, world.faults.applyMs * world.random.next(), work))
    return Object.assign(pipeline, { whenWork: late })
  }

  #audit(): void {
    const { id, logJudge, check } = this.#options
    check(() => logJudge.wouldFind(id, this.disk.afterPowerCut(), this.#replica?.appliedIndex ?? 0))
  }

  /** A logger that writes to the transcript. */
  get #log(): Logger {
    const { world } = this.#options
    const life = this.#life
    const say = (message: string, fields: object = {}): void => {
      if (life === this.#life) world.say(`${this.id} says: ${message} ${JSON.stringify(fields)}`)
    }
    return { debug: () => undefined, info: say, warn: say, error: say }
  }

  #joinNetwork(life: number): Peers {
    const inbox: PeerMessage[] = []
    this.#inbox = inbox
    return {
      send: (message) => {
        if (life !== this.#life) return
        const { world, send } = this.#options
        send(message, Buffer.concat(encodePeerMessage(message)))
        const isVote = message.type === 'vote' || message.type === 'request-vote'
        if (isVote || (message.type === 'append-accepted' && world.chance(0.01))) this.#audit()
      },
      take: () => inbox.shift(),
      hasMessage: () => inbox.length > 0,
      onMessage: (callback) => {
        this.#onMessage = callback
      },
      know: ({ removed, incarnation }, status) => {
        this.known = { removed, incarnation, status }
      },
    }
  }

  receive(message: PeerMessage): void {
    if (!this.#isUp) return
    if (message.type === 'clock' && message.timeMs !== undefined) this.#checkTime(message.from, message.timeMs)
    const take = (): void => {
      this.#inbox.push(message)
      this.#onMessage()
    }
    if (this.#missed === undefined) take()
    else this.#missed.push(take)
  }

  /** Checks that one delayed clock message does not set the member's time back behind the previous message. */
  #checkTime(from: string, timeMs: number): void {
    const { timeline } = this.#options.world
    const { replica } = this
    const beforeMs = this.#heardAheadMs
    const heardMs = timeMs - timeline.nowMs
    this.#heardAheadMs = undefined
    if (this.#hasSlowStore || replica?.status.leaderId !== from) return
    this.#heardAheadMs = heardMs
    this.#after(this.#life, 1, () => {
      if (replica.status.leaderId !== from) this.#heardAheadMs = undefined
      if (beforeMs === undefined || this.#heardAheadMs !== heardMs) return
      const behindMs = timeline.nowMs + beforeMs - replica.nowMs()
      if (behindMs > 400)
        broken('one late message does not set the time back', `${this.id} is ${behindMs.toFixed(0)} ms behind`)
    })
  }

  /** Simulates either a power cut or a killed process. */
  crash(downMs: number, when = ''): void {
    if (!this.#isUp) return
    const isPower = this.#options.world.chance(0.7)
    if (isPower) this.disk.losePower()
    this.#endProcess(`${isPower ? 'loses its power' : 'is killed'}${when}`, downMs)
  }

  /** A graceful restart: a leader transfers leadership first. */
  restart(): void {
    const { world, onFailure } = this.#options
    const { replica } = this
    if (replica === undefined) return
    world.say(`${this.id} is told to stop`)
    const life = this.#life
    this.#replica = undefined
    // No grace period, because it uses real time, which does not pass in a simulation.
    replica.close(0).then(() => this.#after(life, 0, () => this.#endProcess('has stopped', world.downMs())), onFailure)
    this.#after(life, 1_500, () => this.#endProcess('is killed', 0))
  }

  #endProcess(how: string, downMs: number): void {
    const { world } = this.#options
    world.say(`${this.id} ${how}`)
    this.#life += 1
    this.#isUp = false
    this.#missed = undefined
    this.#replica = undefined
    this.#heardAheadMs = undefined
    this.known = undefined
    this.disk.loseProcess()
    if (this.isRemoved) return
    world.timeline.after(downMs, () => {
      world.say(`${this.id} starts`)
      this.#start()
    })
  }

  /** Pauses the machine without notifying it. */
  pause(durationMs: number): void {
    if (!this.#isUp || this.#missed !== undefined) return
    const { world } = this.#options
    world.say(`${this.id} stands still for ${durationMs.toFixed(0)} ms`)
    this.#missed = []
    this.#heardAheadMs = undefined
    const life = this.#life
    world.timeline.after(durationMs, () => {
      if (life !== this.#life) return
      const missed = this.#missed ?? []
      this.#missed = undefined
      world.say(`${this.id} goes on`)
      for (const run of missed) run()
    })
  }
}
