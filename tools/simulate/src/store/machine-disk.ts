/** The disk of a machine, under the real log: it is slow, fills up, fails, and tears what was not flushed. */
import type { Part } from '@cluster/replica/parts'
import {
  allSurvives,
  createMemoryDisk,
  type DiskFault,
  type DiskOperation,
  type MemoryDisk,
  nothingSurvives,
  type Survival,
} from '@cluster/testing/memory-disk'
import type { World } from '@cluster/testing/sim'
import { type AsyncDisk, openLog, type Recovered } from '@cluster/wal'

export const directory = '/data/store'
const sectorBytes = 512

export type MachineDiskOptions = {
  readonly id: string
  readonly world: World
  /** Must end the process at once. */
  readonly crash: (when: string) => void
  /** Called at random operations, to check the state that a power cut would leave. */
  readonly audit: () => void
}

export class MachineDisk {
  readonly #options: MachineDiskOptions
  #disk = createMemoryDisk(['/data'])
  #isFull = false
  /** The disk has given this process an error, so the process may end. */
  hasFailed = false

  constructor(options: MachineDiskOptions) {
    this.#options = options
    this.#mount(this.#disk)
  }

  get isFull(): boolean {
    return this.#isFull
  }

  set isFull(isFull: boolean) {
    this.#isFull = isFull
    this.#disk.capacityBytes = isFull ? 0 : Number.POSITIVE_INFINITY
  }

  openLog(monotonicMs: () => number, disk = this.#disk): ReturnType<typeof openLog> {
    const { id, world } = this.#options
    return openLog({
      disk,
      directory,
      identity: { clusterId: 'c1', memberId: id, extra: '' },
      segmentSizeBytes: 16 * 1024,
      randomBytes: (count) => Uint8Array.from({ length: count }, () => Math.floor(world.random.next() * 256)),
      monotonicMs,
    })
  }

  /** The state that a restart would recover if the power failed now. The running machine is not affected. */
  afterPowerCut(): Recovered {
    return this.openLog(() => 0, this.#disk.crash(this.#drawSurvival())).recovered
  }

  losePower(): void {
    this.#mount(this.#disk.crash(this.#drawSurvival()))
  }

  /** Simulates a process crash. The next process sees unflushed writes, but a later power cut can still lose them. */
  loseProcess(): void {
    this.#mount(this.#disk.fork())
  }

  #mount(disk: MemoryDisk): void {
    this.#disk = disk
    this.isFull = this.#isFull
    this.hasFailed = false
    disk.onOperation = (operation) => (disk === this.#disk ? this.#faultOf(operation) : { kind: 'power-cut' })
  }

  #faultOf({ kind, path, lengthBytes }: DiskOperation): DiskFault | undefined {
    const { id, world, crash, audit } = this.#options
    // Directory operations are rare and the most error-prone, so they get more faults.
    const weight = kind === 'write' ? 0.2 : kind === 'sync' ? 1 : 3
    if (world.chance(0.006 * weight)) audit()
    if (!world.chance(0.005 * weight * world.faults.tornWrites)) return undefined
    if (world.chance(0.7)) {
      crash(` before the ${kind} of ${path}`)
      return { kind: 'power-cut' }
    }
    world.say(`the disk of ${id} fails at the ${kind} of ${path}`)
    this.hasFailed = true
    return kind === 'write' ? { kind: 'short-write', bytes: lengthBytes >> 1 } : { kind: 'error', code: 'EIO' }
  }

  /** Chooses which unflushed writes survive: all, none, or random sectors. */
  #drawSurvival(): Survival {
    const { world } = this.#options
    const torn: Survival = {
      ofWrite: ({ lengthBytes }) =>
        Array.from({ length: Math.ceil(lengthBytes / sectorBytes) }, (_, at) => at * sectorBytes)
          .filter(() => world.chance(0.5))
          .map((from) => [from, Math.min(from + sectorBytes, lengthBytes)] as const),
      ofName: () => world.chance(0.5),
    }
    return world.pick([allSurvives, nothingSurvives, nothingSurvives, torn, torn, torn])
  }

  /** The disk for snapshots. Its writes are asynchronous, so other work runs between them. */
  forSnapshots(after: (ms: number, run: () => void) => void): AsyncDisk {
    const { world } = this.#options
    const disk = this.#disk
    const later = async <Result>(change: () => Result): Promise<Result> => {
      await new Promise<void>((resolve) => after(world.faults.flushMs * world.random.next(), resolve))
      return change()
    }
    return {
      open: async (path, mode) => {
        const file = mode === 'read' ? disk.open(path, mode) : await later(() => disk.open(path, mode))
        return {
          read: async (target, position) => file.read(target, position),
          write: (bytes, position) => later(() => file.write(bytes, position)),
          sync: () => later(() => file.sync()),
          close: async () => file.close(),
        }
      },
      rename: (from, to) => later(() => disk.rename(from, to)),
      unlink: (path) => later(() => disk.unlink(path)),
      mkdir: (path) => later(() => disk.mkdir(path)),
      syncDirectory: (path) => later(() => disk.syncDirectory(path)),
      list: async (path) => disk.list(path),
      stat: async (path) => disk.stat(path),
    }
  }

  /** Wraps the log with a random flush latency. */
  slow(log: Part): Part {
    const { timeline, random } = this.#options.world
    let readyAtMs: number | undefined
    return {
      step: () => {
        if (log.hasWork()) {
          const { flushMs, hangs } = this.#options.world.faults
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
}
