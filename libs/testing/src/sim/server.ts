/**
 * One simulated process of a replicated service: a Raft node, a disk, and a state machine that lists all commands. It
 * is driven like a real one: input is processed in batches, the next batch collects while the previous one is flushed,
 * and the state machine has its own thread.
 */
import { type Entry, type Message, Raft, type Ready, type Snapshot } from '@cluster/raft'
import type { Checker } from './checker.ts'
import { Disk } from './disk.ts'
import type { World } from './world.ts'

/** The environment that the simulation gives a server. */
export type ServerEnvironment = {
  readonly world: World
  readonly checker: Checker
  readonly send: (message: Message) => void
  readonly elected: (leader: Server, raft: Raft) => void
}

const tickMs = 100

type Question = { readonly askedAt: number; readonly answer: (saw: number) => void }
type WaitingRead = { readonly index: number; readonly answer: (saw: number) => void }

export class Server {
  readonly id: string
  readonly #around: ServerEnvironment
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
  #questions = new Map<number, Question>()
  #reads: WaitingRead[] = []
  #term = 0
  /** The index that must be applied before a membership change may begin. */
  #changesFrom = 0
  #lastTerm = 0

  constructor(id: string, snapshot: Snapshot | undefined, around: ServerEnvironment) {
    this.id = id
    this.#around = around
    this.#disk = new Disk(snapshot)
    around.checker.watch(id, this.#disk)
    this.start()
  }

  /** Undefined while the server is down. */
  get raft(): Raft | undefined {
    return this.#raft
  }

  start(): void {
    const { world, checker } = this.#around
    const { snapshot, hardState, entries } = this.#disk
    this.#boots += 1
    this.commands = snapshot === undefined ? [] : numbersIn(snapshot.data)
    if (snapshot !== undefined) checker.inForce(this.id, snapshot.index, snapshot.configuration)
    this.#raft = new Raft({
      id: this.id,
      random: world.random,
      snapshot,
      hardState,
      entries,
      ...world.faults.settings,
    })
    this.#planTick()
  }

  crash(): void {
    this.#around.world.say(`${this.id} crashes`)
    this.#disk.crash(this.#around.world.random)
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
    this.#term = 0
    this.#changesFrom = 0
  }

  /** Pauses the process, as SIGSTOP does. */
  pause(durationMs: number): void {
    if (this.#raft === undefined || this.#missed !== undefined) return
    this.#around.world.say(`${this.id} stands still for ${durationMs.toFixed(0)} ms`)
    this.#missed = []
    this.#plan(durationMs, () => {
      const missed = this.#missed ?? []
      this.#missed = undefined
      this.#around.world.say(`${this.id} goes on`)
      // Clients, peers and the disk use different sockets and threads, so a resumed process handles them in random
      // order.
      while (missed.length > 0) missed.splice(Math.floor(this.#around.world.random.next() * missed.length), 1)[0]?.()
    })
  }

  /** Delivers an event to this process. The event waits during a pause and is dropped by a crash. */
  #plan(delayMs: number, run: () => void): void {
    const boot = this.#boots
    this.#around.world.timeline.after(delayMs, () => {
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
    const { random, faults } = this.#around.world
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
      if (raft.propose(bytesOf([value])).kind !== 'refused') this.#writes.set(value, done)
    })
  }

  /** @param answer called with the number of commands that the read saw */
  read(answer: (saw: number) => void): void {
    this.#input((raft) => {
      const askedAt = this.#around.checker.committedIndex
      this.#questions.set(raft.readIndex(), { askedAt, answer })
    })
  }

  #turn(raft: Raft): void {
    if (this.#missed !== undefined) {
      this.#missed.push(() => this.#turn(raft))
      return
    }
    this.#isTurnPlanned = false
    for (let ready = raft.ready(); ready !== undefined; ready = raft.ready()) this.#do(raft, ready)
    this.#flush(raft)
    this.#apply(raft)
    this.#serveReads(raft)
  }

  #do(raft: Raft, ready: Ready): void {
    this.#judgeReady(raft, ready)
    for (const message of ready.sendNow) this.#send(message)
    this.#disk.write(ready.persist)
    this.#unflushed.push(ready)
    this.#unapplied.push(...ready.committed)
    for (const read of ready.reads) {
      const question = this.#questions.get(read.read)
      this.#questions.delete(read.read)
      if (read.kind === 'failed' || question === undefined) continue
      this.#around.checker.readConfirmed(this.id, question.askedAt, read.index)
      this.#reads.push({ index: read.index, answer: question.answer })
    }
  }

  #judgeReady(raft: Raft, { role, persist }: Ready): void {
    const { checker } = this.#around
    const { applied } = raft.status
    if (role.kind === 'leader' && role.term !== this.#term) {
      this.#term = role.term
      this.#around.elected(this, raft)
    }
    for (const { index, term, kind } of persist.entries) {
      if (kind === 'configuration' && role.kind === 'leader' && term === role.term) {
        checker.changeProposed(this.id, index, { after: this.#changesFrom, applied })
      }
      if (kind === 'configuration' || term !== this.#lastTerm) this.#changesFrom = index
      this.#lastTerm = term
    }
    if (persist.hardState !== undefined) checker.committed(this.id, raft)
  }

  #send(message: Message): void {
    this.#around.checker.sent(message)
    this.#around.send(message)
  }

  /** The state machine applies committed entries asynchronously. */
  #apply(raft: Raft): void {
    if (this.#isApplying || this.#unapplied.length === 0) return
    const { random, faults } = this.#around.world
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
    const { checker, world } = this.#around
    const entries = this.#unapplied
    this.#unapplied = []
    for (const entry of entries) {
      checker.applied(this.id, entry)
      if (entry.kind === 'configuration') {
        world.say(`${this.id} applies ${new TextDecoder().decode(entry.data)}`)
        // Entries committed so far were decided under the previous configuration.
        checker.committed(this.id, raft)
        raft.applied(entry.index)
        // A snapshot that is not installed yet carries a different configuration.
        if (entry.index >= raft.status.firstIndex - 1) checker.inForce(this.id, entry.index, raft.status.configuration)
      }
      if (entry.kind !== 'command') continue
      const [value = 0] = numbersIn(entry.data)
      this.commands.push(value)
      this.#writes.get(value)?.(this.commands.length)
      this.#writes.delete(value)
    }
    const last = entries.at(-1)
    if (last === undefined) return
    raft.applied(last.index)
    if (last.index - (this.#disk.snapshot?.index ?? 0) >= this.#around.world.faults.snapshotEvery)
      this.#compact(raft, last)
  }

  #compact(raft: Raft, { index }: Entry): void {
    // A snapshot from the leader may already have replaced this entry.
    if (this.#isSnapshotting || index < raft.status.firstIndex - 1) return
    const { faults, random } = this.#around.world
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
    const { random, faults } = this.#around.world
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

  #install({ index, data, configuration }: Snapshot): void {
    this.#around.world.say(`${this.id} installs a snapshot of entry ${index}`)
    this.#around.checker.inForce(this.id, index, configuration)
    this.commands = numbersIn(data)
    // The snapshot covers all these entries.
    this.#unapplied = []
  }
}

const bytesOf = (values: readonly number[]): Uint8Array => new Uint8Array(Uint32Array.from(values).buffer)

const numbersIn = (data: Uint8Array): number[] => [...new Uint32Array(data.slice().buffer)]
