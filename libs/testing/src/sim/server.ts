/**
 * One simulated process of a replicated service: a Raft node, a disk, and a state machine that lists all commands. It
 * is driven like a real one: input is processed in batches, the next batch collects while the previous one is flushed,
 * and the state machine has its own thread.
 */
import type { Entry, Message, Raft, Ready, Snapshot } from '@cluster/raft'
import { InvariantCheckedRaft } from './checked-raft.ts'
import type { RaftInvariantChecker } from './checker.ts'
import { Disk } from './disk.ts'
import type { SimulationEnvironment } from './world.ts'

/** The environment that the simulation gives a server. */
export type ServerEnvironment = {
  readonly world: SimulationEnvironment
  readonly checker: RaftInvariantChecker
  readonly send: (message: Message) => void
  readonly elected: (leader: Server) => void
}

const tickMs = 100

type WaitingRead = { readonly index: number; readonly answer: (saw: number) => void }

export class Server {
  readonly id: string
  readonly #environment: ServerEnvironment
  readonly #disk: Disk
  #raft: Raft | undefined
  /** Incremented at each start, so that callbacks scheduled by an earlier process do nothing. */
  #boots = 0
  /** Events that arrived while the process was paused. */
  #missed: (() => void)[] | undefined
  #isTurnPlanned = false
  #unflushed: Ready[] = []
  #isFlushing = false
  #unapplied: Entry[] = []
  #isApplying = false
  #isSnapshotting = false

  commands: number[] = []
  #writes = new Map<number, (position: number) => void>()
  #questions = new Map<number, (saw: number) => void>()
  #reads: WaitingRead[] = []

  constructor(id: string, snapshot: Snapshot | undefined, environment: ServerEnvironment) {
    this.id = id
    this.#environment = environment
    this.#disk = new Disk(snapshot)
    environment.checker.watch(id, this.#disk)
    this.start()
  }

  /** Undefined while the server is down. */
  get raft(): Raft | undefined {
    return this.#raft
  }

  start(): void {
    const { world, checker } = this.#environment
    const { snapshot, hardState, entries } = this.#disk
    this.#boots += 1
    this.commands = snapshot === undefined ? [] : numbersIn(snapshot.data)
    this.#raft = new InvariantCheckedRaft(
      { id: this.id, random: world.random, snapshot, hardState, entries, ...world.faults.settings },
      { checker, reach: world.reach, onElected: () => this.#environment.elected(this) },
    )
    this.#planTick()
  }

  crash(): void {
    this.#environment.world.say(`${this.id} crashes`)
    this.#disk.crash(this.#environment.world.random)
    this.#raft = undefined
    this.#missed = undefined
    this.#boots += 1
    this.#isTurnPlanned = false
    this.#unflushed = []
    this.#isFlushing = false
    this.#unapplied = []
    this.#isApplying = false
    this.#isSnapshotting = false
    this.#writes.clear()
    this.#questions.clear()
    this.#reads = []
  }

  /** Pauses the process, as SIGSTOP does. */
  pause(durationMs: number): void {
    if (this.#raft === undefined || this.#missed !== undefined) return
    this.#environment.world.say(`${this.id} is paused for ${durationMs.toFixed(0)} ms`)
    this.#missed = []
    this.#plan(durationMs, () => {
      const missed = this.#missed ?? []
      this.#missed = undefined
      this.#environment.world.say(`${this.id} resumes`)
      // Clients, peers and the disk use different sockets and threads, so a resumed process handles them in random
      // order.
      while (missed.length > 0)
        missed.splice(Math.floor(this.#environment.world.random.next() * missed.length), 1)[0]?.()
    })
  }

  /** Delivers an event to this process. The event waits during a pause and is dropped by a crash. */
  #plan(delayMs: number, run: () => void): void {
    const boot = this.#boots
    this.#environment.world.timeline.after(delayMs, () => {
      if (boot === this.#boots) run()
    })
  }

  #input(run: (raft: Raft) => void): void {
    const { raft } = this
    if (raft === undefined) return
    if (this.#missed !== undefined) {
      this.#missed.push(() => this.#input(run))
      return
    }
    run(raft)
    if (this.#isTurnPlanned) return
    this.#isTurnPlanned = true
    this.#plan(0.05, () => this.#turn(raft))
  }

  #planTick(): void {
    const { random, faults } = this.#environment.world
    this.#plan(tickMs * (1 + (random.next() * 2 - 1) * faults.skew), () => {
      // A missed tick is not repeated.
      if (this.#missed === undefined) this.#input((raft) => raft.tick())
      this.#planTick()
    })
  }

  receive(message: Message): void {
    this.#input((raft) => raft.step(message))
  }

  /** Passes any other input to Raft. */
  tell(run: (raft: Raft) => void): void {
    this.#input(run)
  }

  /** @param done called when the command has been applied, with its position among all commands */
  write(value: number, done: (position: number) => void): void {
    this.#input((raft) => {
      if (raft.propose(Uint8Array.of(value, value >> 8, value >> 16, 0)).kind !== 'refused')
        this.#writes.set(value, done)
    })
  }

  /** @param answer called with the number of commands that the read saw */
  read(answer: (saw: number) => void): void {
    this.#input((raft) => this.#questions.set(raft.readIndex(), answer))
  }

  #turn(raft: Raft): void {
    if (this.#missed !== undefined) {
      this.#missed.push(() => this.#turn(raft))
      return
    }
    this.#isTurnPlanned = false
    for (let ready = raft.ready(); ready !== undefined; ready = raft.ready()) this.#handle(ready)
    this.#flush(raft)
    this.#apply(raft)
    this.#serveReads(raft)
  }

  #handle(ready: Ready): void {
    for (const message of ready.sendNow) this.#send(message)
    this.#disk.write(ready.persist)
    this.#unflushed.push(ready)
    this.#unapplied.push(...ready.committed)
    for (const read of ready.reads) {
      const answer = this.#questions.get(read.read)
      this.#questions.delete(read.read)
      if (read.kind === 'confirmed' && answer !== undefined) this.#reads.push({ index: read.index, answer })
    }
  }

  #send(message: Message): void {
    this.#environment.checker.sent(message)
    this.#environment.send(message)
  }

  /** The state machine applies committed entries asynchronously. */
  #apply(raft: Raft): void {
    if (this.#isApplying || this.#unapplied.length === 0) return
    const { random, faults } = this.#environment.world
    const { applyMs } = faults
    if (applyMs === 0) {
      this.#applyNow(raft)
      return
    }
    this.#isApplying = true
    this.#plan(applyMs * 2 * random.next(), () =>
      this.#input(() => {
        this.#isApplying = false
        this.#applyNow(raft)
      }),
    )
  }

  #applyNow(raft: Raft): void {
    const { world } = this.#environment
    const entries = this.#unapplied
    this.#unapplied = []
    for (const entry of entries) {
      if (entry.kind === 'configuration') world.say(`${this.id} applies ${new TextDecoder().decode(entry.data)}`)
      if (entry.kind !== 'command') continue
      const value = numberAt(entry.data, 0)
      this.commands.push(value)
      this.#writes.get(value)?.(this.commands.length)
      this.#writes.delete(value)
    }
    const last = entries.at(-1)
    if (last === undefined) return
    raft.applied(last.index)
    if (last.index - (this.#disk.snapshot?.index ?? 0) >= this.#environment.world.faults.snapshotEvery)
      this.#compact(raft, last)
  }

  #compact(raft: Raft, { index }: Entry): void {
    // A snapshot from the leader may already have replaced this entry.
    if (this.#isSnapshotting || index < raft.status.firstIndex - 1) return
    const { faults, random } = this.#environment.world
    const snapshot = raft.snapshotAt(index, bytesOf(this.commands))
    const { flushMs, entriesKept } = faults
    this.#isSnapshotting = true
    this.#plan(flushMs * 4 * random.next(), () =>
      this.#input(() => {
        this.#isSnapshotting = false
        this.#disk.compact(snapshot, index - entriesKept)
        raft.compact(snapshot, index - entriesKept)
      }),
    )
  }

  #serveReads(raft: Raft): void {
    if (this.#reads.length === 0) return
    const { applied } = raft.status
    const served = this.#reads.filter(({ index }) => index <= applied)
    this.#reads = this.#reads.filter(({ index }) => index > applied)
    for (const { answer } of served) answer(this.commands.length)
  }

  /** One flush runs at a time, and covers all writes made before it began. */
  #flush(raft: Raft): void {
    if (this.#isFlushing || this.#unflushed.length === 0) return
    const { random, faults } = this.#environment.world
    const { flushMs, hangs } = faults
    const batch = this.#unflushed
    this.#unflushed = []
    this.#isFlushing = true
    const isSync = batch.some(({ persist }) => persist.sync)
    const durationMs = random.next() < hangs ? 3_000 : flushMs * 2 * random.next()
    this.#plan(isSync ? durationMs : 0, () => this.#input(() => this.#flushed(raft, batch)))
  }

  #flushed(raft: Raft, batch: readonly Ready[]): void {
    this.#isFlushing = false
    for (const { persist, number, sendAfterSync } of batch) {
      if (persist.sync) this.#disk.flushed(persist)
      if (persist.snapshot !== undefined) this.#install(persist.snapshot)
      raft.persisted(number)
      for (const message of sendAfterSync) this.#send(message)
    }
  }

  #install({ index, data }: Snapshot): void {
    this.#environment.world.say(`${this.id} installs a snapshot of entry ${index}`)
    this.commands = numbersIn(data)
    // The snapshot covers all these entries.
    this.#unapplied = []
  }
}

const bytesOf = (values: readonly number[]): Uint8Array => new Uint8Array(new Uint32Array(values).buffer)

const numberAt = (data: Uint8Array, at: number): number =>
  (data[at] ?? 0) | ((data[at + 1] ?? 0) << 8) | ((data[at + 2] ?? 0) << 16)

const numbersIn = (data: Uint8Array): number[] =>
  Array.from({ length: data.length / 4 }, (_, at) => numberAt(data, 4 * at))
