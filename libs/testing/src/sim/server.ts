/**
 * One process of a replicated service: a Raft, a disk, and a state machine that is the list of all commands. It is driven
 * as a real one should be: what came in together goes out together, the next batch gathers while the last is flushed, and
 * the state machine has a thread of its own.
 */
import { type Entry, type Message, Raft, type Ready, type Snapshot } from '@cluster/raft'
import { Disk } from './disk.ts'
import type { Judge } from './checker.ts'
import type { World } from './world.ts'

/** What a server finds around it. */
export type Surroundings = {
  readonly world: World
  readonly judge: Judge
  readonly send: (message: Message) => void
  readonly elected: (leader: Server, raft: Raft) => void
}

const tickMs = 100

type Question = { readonly askedAt: number; readonly answer: (saw: number) => void }
type WaitingRead = { readonly index: number; readonly answer: (saw: number) => void }

export class Server {
  readonly id: string
  readonly #around: Surroundings
  readonly #disk: Disk
  #raft: Raft | undefined
  /** Plans of an earlier process find another number, and do nothing. */
  #boots = 0
  /** What came in while the process was stopped. */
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
  /** The latest entry that must be in force before a membership change begins. */
  #changesFrom = 0
  #lastTerm = 0

  constructor(id: string, snapshot: Snapshot | undefined, around: Surroundings) {
    this.id = id
    this.#around = around
    this.#disk = new Disk(snapshot)
    around.judge.watch(id, this.#disk)
    this.start()
  }

  /** Undefined: it is down. */
  get raft(): Raft | undefined {
    return this.#raft
  }

  start(): void {
    const { world, judge } = this.#around
    const { snapshot, hardState, entries } = this.#disk
    this.#boots += 1
    this.commands = snapshot === undefined ? [] : numbersIn(snapshot.data)
    if (snapshot !== undefined) judge.inForce(this.id, snapshot.index, snapshot.configuration)
    this.#raft = new Raft({
      id: this.id,
      random: world.random,
      snapshot,
      hardState,
      entries,
      ...world.weather.settings,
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

  /** The process stands still, and does not know it. */
  pause(durationMs: number): void {
    if (this.#raft === undefined || this.#missed !== undefined) return
    this.#around.world.say(`${this.id} stands still for ${durationMs.toFixed(0)} ms`)
    this.#missed = []
    this.#plan(durationMs, () => {
      const missed = this.#missed ?? []
      this.#missed = undefined
      this.#around.world.say(`${this.id} goes on`)
      // Clients, members and disk are different sockets and threads: nobody knows which one it looks at first.
      while (missed.length > 0) missed.splice(Math.floor(this.#around.world.random.next() * missed.length), 1)[0]?.()
    })
  }

  /** Something for this process; it waits while that stands still, and is forgotten when it crashes. */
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
    const { random, weather } = this.#around.world
    this.#plan(tickMs * (1 + (random.next() * 2 - 1) * weather.skew), () => {
      // One that was missed is not made up for.
      if (this.#missed === undefined) this.#input((raft) => raft.tick())
      this.#planTick()
    })
  }

  receive(message: Message): void {
    this.#input((raft) => raft.step(message))
  }

  /** Whatever else a raft is told. */
  tell(run: (raft: Raft) => void): void {
    this.#input(run)
  }

  /** @param done the command took effect, as the `position`th */
  write(value: number, done: (position: number) => void): void {
    this.#input((raft) => {
      if (raft.propose(bytesOf([value])).kind !== 'refused') this.#writes.set(value, done)
    })
  }

  /** @param answer how many commands the reader saw */
  read(answer: (saw: number) => void): void {
    this.#input((raft) => {
      const askedAt = this.#around.judge.committedIndex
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
      this.#around.judge.readConfirmed(this.id, question.askedAt, read.index)
      this.#reads.push({ index: read.index, answer: question.answer })
    }
  }

  #judgeReady(raft: Raft, { role, persist }: Ready): void {
    const { judge } = this.#around
    const { applied } = raft.status
    if (role.kind === 'leader' && role.term !== this.#term) {
      this.#term = role.term
      this.#around.elected(this, raft)
    }
    for (const { index, term, kind } of persist.entries) {
      if (kind === 'configuration' && role.kind === 'leader' && term === role.term) {
        judge.changeProposed(this.id, index, { after: this.#changesFrom, applied })
      }
      if (kind === 'configuration' || term !== this.#lastTerm) this.#changesFrom = index
      this.#lastTerm = term
    }
    if (persist.hardState !== undefined) judge.committed(this.id, raft)
  }

  #send(message: Message): void {
    this.#around.judge.sent(message)
    this.#around.send(message)
  }

  /** The state machine takes what is committed, in its own time. */
  #apply(raft: Raft): void {
    if (this.#isApplying || this.#unapplied.length === 0) return
    const { random, weather } = this.#around.world
    const { applyMs } = weather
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
    const { judge, world } = this.#around
    const entries = this.#unapplied
    this.#unapplied = []
    for (const entry of entries) {
      judge.applied(this.id, entry)
      if (entry.kind === 'configuration') {
        world.say(`${this.id} applies ${new TextDecoder().decode(entry.data)}`)
        // What it has committed until now was decided by those who belonged to the cluster before.
        judge.committed(this.id, raft)
        raft.applied(entry.index)
        // A snapshot that is not installed yet brings other members with it.
        if (entry.index >= raft.status.firstIndex - 1) judge.inForce(this.id, entry.index, raft.status.configuration)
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
    if (last.index - (this.#disk.snapshot?.index ?? 0) >= this.#around.world.weather.snapshotEvery)
      this.#compact(raft, last)
  }

  #compact(raft: Raft, { index }: Entry): void {
    // Perhaps a leader's snapshot has already taken the place of this entry.
    if (this.#isSnapshotting || index < raft.status.firstIndex - 1) return
    const { weather, random } = this.#around.world
    const snapshot = raft.snapshotAt(index, bytesOf(this.commands))
    const { flushMs, entriesKept } = weather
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

  /** One flush at a time, for everything that was written until it began. */
  #flush(raft: Raft): void {
    if (this.#isFlushing || this.#unflushed.length === 0) return
    const { random, weather } = this.#around.world
    const { flushMs, hangs } = weather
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
    this.#around.judge.inForce(this.id, index, configuration)
    this.commands = numbersIn(data)
    // All of it is in the snapshot.
    this.#unapplied = []
  }
}

const bytesOf = (values: readonly number[]): Uint8Array => new Uint8Array(Uint32Array.from(values).buffer)

const numbersIn = (data: Uint8Array): number[] => [...new Uint32Array(data.slice().buffer)]
