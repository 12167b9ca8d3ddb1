/**
 * A machine with one member of the store on it: the real replica, consensus and log of `kvd`, in one thread, over a disk in
 * memory. It can lose its power at every operation of the disk, and stand still.
 */

import { type RunningReplica, startStoreReplica } from '@cluster/kv-server/one-thread'
import { type Logger, seededRandom, silentMeter } from '@cluster/prelude'
import {
  createLocalPipeline,
  decodePeerMessage,
  encodePeerMessage,
  fullSnapshotLimits,
  type Part,
  type PeerMessage,
  type Peers,
  type Timers,
} from '@cluster/replica/parts'
import type { World } from '@cluster/sim'
import {
  allSurvives,
  createMemoryDisk,
  nothingSurvives,
  openLog,
  openSnapshots,
  type Survival,
  toAsyncDisk,
} from '@cluster/wal'

export type MachineOptions = {
  readonly id: string
  readonly world: World
  /** The data of entry 1; null: it joins a cluster that runs. */
  readonly founding: Uint8Array | null
  readonly send: (message: PeerMessage, bytes: Uint8Array) => void
  /** The store's index of the latest answer that any client got. */
  readonly answeredAt: () => number
  /** It serves clients from now on. */
  readonly onServing: (machine: Machine) => void
  /** The member has ended by itself, and not for a reason that is part of the game. */
  readonly onFailure: (error: Error) => void
}

const directory = '/data/store'
const sectorBytes = 512
/** A turn of the event loop takes some time, or time would stand still. */
const turnMs = 0.02

export class Machine {
  readonly id: string
  readonly #options: MachineOptions
  #disk = createMemoryDisk(['/data'])
  /** Plans of an earlier process find another number, and do nothing. */
  #life = 0
  #isUp = false
  /** What came in while the machine stood still. */
  #missed: (() => void)[] | undefined
  #replica: RunningReplica | undefined
  #inbox: PeerMessage[] = []
  #onMessage = (): void => undefined
  /** Its clocks run so much too fast, and its wall clock is so much ahead. */
  readonly #rate: number
  wallAheadMs = 0
  /** `answeredAt` when it started. */
  answeredBefore = 0

  constructor(options: MachineOptions) {
    this.id = options.id
    this.#options = options
    const { random, weather } = options.world
    this.#rate = 1 + (random.next() * 2 - 1) * Math.min(weather.skew, 0.005)
    this.start()
  }

  get isUp(): boolean {
    return this.#isUp
  }

  /** Undefined: it serves nobody. */
  get replica(): RunningReplica | undefined {
    return this.#missed === undefined ? this.#replica : undefined
  }

  /** Plans something for the process of this life. */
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

  start(): void {
    if (this.#isUp) return
    const { world, founding, onServing } = this.#options
    const { random, timeline, weather } = world
    this.#isUp = true
    this.answeredBefore = this.#options.answeredAt()
    const disk = this.#disk
    const life = this.#life
    const cutsPower = random.next() < weather.tornWrites ? 1 + Math.floor(random.next() * 400) : undefined
    disk.onOperation = ({ number }) => {
      if (number !== cutsPower || world.weather.tornWrites === 0) return undefined
      if (life === this.#life) this.crash(world.downMs(), ' while it writes')
      return { kind: 'power-cut' }
    }
    const monotonicMs = (): number => 1_000 + timeline.nowMs * this.#rate
    // Machines set their clocks when they start. What happens to them later must not matter.
    this.wallAheadMs = random.next() * 100 + timeline.nowMs - monotonicMs()
    const clock = { monotonicMs, nowMs: () => 1.8e12 + this.wallAheadMs + monotonicMs() }
    const timers: Timers = {
      after: (ms, callback) => this.#after(life, ms, callback),
      nextTurn: (callback) => {
        this.#after(life, 0, callback)
      },
    }
    const origin = Math.floor(random.next() * 2 ** 32)
    const failed = (error: Error): void => {
      if (life === this.#life) this.#options.onFailure(error)
    }
    try {
      const opened = openLog({
        disk,
        directory,
        identity: { clusterId: 'c1', memberId: this.id, extra: '' },
        segmentSizeBytes: 16 * 1024,
        randomBytes: (count) => Uint8Array.from({ length: count }, () => Math.floor(random.next() * 256)),
        monotonicMs,
      })
      const pipeline = createLocalPipeline({
        opened,
        origin,
        monotonicMs,
        peers: this.#joinNetwork(life),
        founding,
        random: seededRandom(origin),
        recentMax: weather.snapshotEvery,
        schedule: (callback, afterMs) => this.#after(life, afterMs, callback),
        sizes: { proposalsBytes: 65_536, appendsBytes: 65_536, committedBytes: 16_384 },
        atDisk: (log) => this.#slow(log),
      })
      const starting = startStoreReplica({
        pipeline,
        snapshots: openSnapshots({ disk: toAsyncDisk(disk), directory, keep: 2 }),
        clock,
        timers,
        log: this.#log,
        meter: silentMeter,
        directory,
        snapshotLimits: fullSnapshotLimits({ entryCount: weather.snapshotEvery, entriesKept: weather.entriesKept }),
        entryBytesMax: 8192,
        proposalTimeoutMs: 7000,
        onFatal: failed,
      })
      starting
        .then((replica) => {
          if (life !== this.#life) return
          this.#replica = replica
          onServing(this)
        })
        .catch(failed)
    } catch (error) {
      // The power may be cut while the log is opened.
      failed(error instanceof Error ? error : new Error(String(error)))
    }
  }

  /** What the member says goes into the transcript. */
  get #log(): Logger {
    const { world } = this.#options
    const life = this.#life
    const say = (message: string, fields: object = {}): void => {
      if (life === this.#life) world.say(`${this.id} says: ${message} ${JSON.stringify(fields)}`)
    }
    return { debug: () => undefined, info: say, warn: say, error: say }
  }

  /** A disk takes its time before something is durable. */
  #slow(log: Part): Part {
    const { timeline, random } = this.#options.world
    let readyAtMs: number | undefined
    return {
      step: () => {
        if (log.hasWork()) {
          const { flushMs, hangs } = this.#options.world.weather
          readyAtMs ??= timeline.nowMs + (random.next() < hangs ? 3_000 : flushMs * 2 * random.next())
          if (timeline.nowMs < readyAtMs) return false
        }
        readyAtMs = undefined
        return log.step()
      },
      hasWork: () => log.hasWork(),
      sleepMs: () => (readyAtMs === undefined ? log.sleepMs() : Math.max(0, readyAtMs - timeline.nowMs)),
      get isOver() {
        return log.isOver
      },
    }
  }

  #joinNetwork(life: number): Peers {
    const inbox: PeerMessage[] = []
    this.#inbox = inbox
    return {
      send: (message) => {
        if (life === this.#life) this.#options.send(message, joined(encodePeerMessage(message)))
      },
      take: () => inbox.shift(),
      hasMessage: () => inbox.length > 0,
      onMessage: (callback) => {
        this.#onMessage = callback
      },
      know: () => undefined,
    }
  }

  receive(bytes: Uint8Array): void {
    if (!this.#isUp) return
    const take = (): void => {
      this.#inbox.push(decodePeerMessage(bytes))
      this.#onMessage()
    }
    if (this.#missed === undefined) take()
    else this.#missed.push(take)
  }

  /** The power is gone. What was not flushed is there, or not, or in part. */
  crash(downMs: number, when = ''): void {
    if (!this.#isUp) return
    const { world } = this.#options
    const luck = world.random.next()
    world.say(`${this.id} loses its power${when}`)
    this.#life += 1
    this.#isUp = false
    this.#missed = undefined
    this.#replica = undefined
    this.#disk = this.#disk.crash(luck < 0.3 ? allSurvives : luck < 0.6 ? nothingSurvives : this.#torn)
    world.timeline.after(downMs, () => {
      if (!this.#isUp) world.say(`${this.id} starts`)
      this.start()
    })
  }

  /** Sectors of one write reach the disk in any order. */
  get #torn(): Survival {
    const { random } = this.#options.world
    return {
      ofWrite: ({ lengthBytes }) =>
        Array.from({ length: Math.ceil(lengthBytes / sectorBytes) }, (_, at) => at * sectorBytes)
          .filter(() => random.next() < 0.5)
          .map((from) => [from, Math.min(from + sectorBytes, lengthBytes)] as const),
      ofName: () => random.next() < 0.5,
    }
  }

  /** The machine stands still, and does not know it. */
  pause(durationMs: number): void {
    if (!this.#isUp || this.#missed !== undefined) return
    const { world } = this.#options
    world.say(`${this.id} stands still for ${durationMs.toFixed(0)} ms`)
    this.#missed = []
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

function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(pieces.reduce((length, piece) => length + piece.length, 0))
  let at = 0
  for (const piece of pieces) {
    bytes.set(piece, at)
    at += piece.length
  }
  return bytes
}
