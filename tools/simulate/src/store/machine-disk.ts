/** The disk of a machine, under the real log: it is slow, fills up, fails, and tears what was not flushed. */
import type { PipelineStage } from '@cluster/replica/internal'
import { type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import {
  type DiskFault,
  type DiskOperation,
  dropAllUnsyncedWrites,
  keepAllUnsyncedWrites,
  type MemoryDisk,
  type PowerCutSurvivalPolicy,
} from '@cluster/testing/memory-disk'
import type { AsyncDisk, RecoveredLogState } from '@cluster/wal'
import { openLogOn, type Volume } from './volume.ts'

const sectorBytes = 512

export type MachineDiskOptions = {
  readonly name: string
  readonly world: SimulationEnvironment
  /** Must end the process at once. */
  readonly crash: (when: string) => void
  /** Called at random operations, to check the state that a power cut would leave. */
  readonly audit: () => void
  /** Called when a snapshot file has become durable. */
  readonly onSnapshotStored: () => void
}

export class MachineDisk {
  readonly #options: MachineDiskOptions
  #volume: Volume
  #isFull = false
  #failingKind: DiskOperation['kind'] | undefined
  /** The disk has given this process an error, so the process may exit. */
  hasFailed = false

  constructor(volume: Volume, options: MachineDiskOptions) {
    this.#options = options
    this.#volume = volume
    this.mount(volume)
  }

  get volume(): Volume {
    return this.#volume
  }

  get isFull(): boolean {
    return this.#isFull
  }

  /** Replaces the volume while the member is down, and returns the previous one. */
  mount(volume: Volume): Volume {
    const previous = this.#volume
    this.#volume = volume
    this.loseProcess()
    return previous
  }

  fill(durationMs: number): void {
    const { name, world } = this.#options
    world.say(`the disk of ${name} is full`)
    this.#isFull = true
    this.#volume.disk.capacityBytes = 0
    world.timeline.after(durationMs, () => this.free())
  }

  /** Makes this process's next operation of this kind fail with EIO. */
  failNext(kind: DiskOperation['kind']): void {
    this.#failingKind = kind
  }

  free(): void {
    if (this.#isFull) this.#options.world.say(`the disk of ${this.#options.name} has space again`)
    this.#isFull = false
    this.#volume.disk.capacityBytes = Number.POSITIVE_INFINITY
  }

  /**
   * Recovers a copy of the disk as a power cut would leave it now. The copy's log must then take one more entry, and
   * have it after a second power cut.
   *
   * @param check returns the last position of the recovered log
   */
  audit(check: (recovered: RecoveredLogState) => { readonly index: number; readonly term: number }): void {
    const { name, world } = this.#options
    const noIdentity = { clusterId: '0', memberId: '0', extra: '' }
    const copy = this.#volume.disk.crash(this.#drawSurvival())
    const { log, recovered } = openLogOn(copy, world, noIdentity)
    const last = check(recovered)
    if (last.index !== recovered.snapshot?.index && !world.chance(0.1)) return
    const next = { index: last.index + 1, term: last.term, kind: 0, data: new Uint8Array(1) }
    log.append({ entries: [next] })
    log.sync()
    const found = [...openLogOn(copy.crash(dropAllUnsyncedWrites), world, noIdentity).recovered.entries].at(-1)
    if (found?.index !== next.index || found.kind !== next.kind)
      violated('a recovered log can be continued', `${name} would lose entry ${next.index}`)
  }

  losePower(): void {
    this.#use(this.#volume.disk.crash(this.#drawSurvival()))
  }

  /** Simulates a process crash. The next process sees unflushed writes, but a later power cut can still lose them. */
  loseProcess(): void {
    this.#use(this.#volume.disk.fork())
  }

  #use(disk: MemoryDisk): void {
    this.#volume.disk = disk
    this.hasFailed = false
    this.#failingKind = undefined
    disk.capacityBytes = this.#isFull ? 0 : Number.POSITIVE_INFINITY
    disk.onOperation = (operation) => (disk === this.#volume.disk ? this.#faultOf(operation) : { kind: 'power-cut' })
  }

  #faultOf({ kind, path, lengthBytes }: DiskOperation): DiskFault | undefined {
    const { name, world, crash, audit } = this.#options
    // Directory operations are rare and the most error-prone, so they get more faults.
    const weight = kind === 'write' ? 0.2 : kind === 'sync' ? 1 : 3
    if (world.chance(0.004 * weight)) audit()
    if (kind === this.#failingKind) this.#failingKind = undefined
    else if (!world.chance(0.005 * weight * world.faults.tornWrites)) return undefined
    else if (world.chance(0.7)) {
      crash(` before the ${kind} of ${path}`)
      return { kind: 'power-cut' }
    }
    world.say(`the disk of ${name} fails at the ${kind} of ${path}`)
    world.reach(`a ${kind} fails`)
    this.hasFailed = true
    return kind === 'write' ? { kind: 'short-write', bytes: lengthBytes >> 1 } : { kind: 'error', code: 'EIO' }
  }

  /** Chooses which unflushed writes survive: all, none, or random sectors. */
  #drawSurvival(): PowerCutSurvivalPolicy {
    const { world } = this.#options
    const torn: PowerCutSurvivalPolicy = {
      ofWrite: ({ lengthBytes }) =>
        Array.from({ length: Math.ceil(lengthBytes / sectorBytes) }, (_, at) => at * sectorBytes)
          .filter(() => world.chance(0.5))
          .map((from) => [from, Math.min(from + sectorBytes, lengthBytes)] as const),
      ofName: () => world.chance(0.5),
    }
    return world.pick([keepAllUnsyncedWrites, dropAllUnsyncedWrites, dropAllUnsyncedWrites, torn, torn, torn])
  }

  /** The disk for snapshots. Its writes are asynchronous, so other work runs between them. */
  forSnapshots(after: (ms: number, run: () => void) => void): AsyncDisk {
    const { world, onSnapshotStored } = this.#options
    const { disk } = this.#volume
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
      syncDirectory: async (path) => {
        await later(() => disk.syncDirectory(path))
        onSnapshotStored()
      },
      list: async (path) => disk.list(path),
      stat: async (path) => disk.stat(path),
    }
  }

  /** Wraps the log with a random flush latency. */
  slow(log: PipelineStage): PipelineStage {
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
