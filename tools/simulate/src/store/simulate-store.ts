/**
 * One simulation of a replicated store: the real members of a `kvd` cluster in one thread, with clients that write,
 * read and watch. Twenty seconds of faults are followed by ten of recovery. The seed determines the whole run.
 */

import { decodePeerMessage, encodeFounders, type PeerMessage } from '@cluster/replica/parts'
import {
  broken,
  faultPhaseMs,
  recoveryMs,
  type SimOptions,
  type SimOutcome,
  violatedInvariant,
  World,
} from '@cluster/testing/sim'
import { Clients } from './clients.ts'
import { LogChecker } from './log-checker.ts'
import { Machine, peerUrlsOf } from './machine.ts'
import { StoreChecker } from './store-checker.ts'
import { Watch } from './watch.ts'

/** Founders first; the others may be added. */
const ids = ['a1', 'b2', 'c3', 'd4', 'e5']
/** The final part of a run, without client requests. */
const settleMs = 2_000

export async function simulateStore(seed: number, options: SimOptions = {}): Promise<SimOutcome> {
  const life = new StoreLife(seed, options)
  let promise: string | undefined
  try {
    await life.storm()
    await life.recover()
  } catch (error) {
    // Long values are filled with dots.
    promise = violatedInvariant(error).replaceAll(/\.{4,}/g, '…')
  }
  const { world, checker, logJudge } = life
  const { timeline, transcript } = world
  return {
    broken: promise,
    atMs: timeline.nowMs,
    entries: checker.changes,
    terms: logJudge.terms,
    transcript: [...transcript],
  }
}

class StoreLife {
  readonly world: World
  readonly checker: StoreChecker
  readonly logJudge = new LogChecker()
  readonly #isDetailed: boolean
  readonly #machines = new Map<string, Machine>()
  readonly #clients: Clients
  readonly #watches: Watch[] = []
  /** The members that an operator wanted to remove. */
  readonly #unwanted: string[] = []
  #failure: unknown

  constructor(seed: number, { isDetailed = false }: SimOptions) {
    this.world = new World(seed)
    this.checker = new StoreChecker(() => this.world.timeline.nowMs)
    this.#clients = new Clients(this.world, this.checker, this.#check)
    this.#isDetailed = isDetailed
    const founders = ids.slice(0, this.world.faults.founders)
    const founding = encodeFounders(founders.map((id) => ({ id, peerUrls: peerUrlsOf(id) })))
    for (const id of founders) this.#install(id, founding)
  }

  #install(id: string, founding: Uint8Array | null): void {
    const machine = new Machine({
      id,
      founding,
      world: this.world,
      logJudge: this.logJudge,
      send: (message, bytes) => this.#send(message, bytes),
      answeredAt: () => this.checker.endedAt,
      onServing: (serving) => this.#serve(serving),
      onFailure: (error) => {
        this.#failure ??= error
      },
      check: this.#check,
    })
    this.#machines.set(id, machine)
  }

  readonly #check = (run: () => void): void => {
    try {
      run()
    } catch (error) {
      this.#failure ??= error
    }
  }

  async #runUntil(endMs: number): Promise<void> {
    const { timeline } = this.world
    for (let run = timeline.next(endMs); run !== undefined; run = timeline.next(endMs)) {
      run()
      // Lets all pending promises settle, without giving real timers a turn.
      await new Promise((resolve) => process.nextTick(resolve))
      if (this.#failure !== undefined) throw this.#failure
    }
  }

  #send(message: PeerMessage, bytes: Uint8Array): void {
    const { world, logJudge } = this
    const { from, to } = message
    const { terms } = logJudge
    this.#check(() => logJudge.sent(message))
    this.#check(() => this.#clients.sent(message))
    if (logJudge.terms > terms) this.#elected(from)
    const isSent = world.carry(message, () => {
      const receiver = this.#machines.get(to)
      // A removed sender is refused, as by the real peer port.
      if (receiver?.known?.removed.includes(from))
        this.#machines.get(from)?.receive({ type: 'excluded', from: to, to: from, why: 'removed' })
      else receiver?.receive(decodePeerMessage(bytes))
    })
    if (this.#isDetailed) world.sayMessage(message, isSent)
  }

  /** Some leaders fail before they have done much. */
  #elected(id: string): void {
    const { world } = this
    world.say(`${id} leads`)
    if (!world.chance(world.faults.leadersFail / 2)) return
    world.timeline.after(500 * world.random.next() ** 3, () => {
      if (world.chance(0.5)) this.#machines.get(id)?.crash(world.downMs())
      else world.mute(id, ids, 2_500)
    })
  }

  #serve(machine: Machine): void {
    this.world.say(`${machine.id} serves clients`)
    this.checker.serves(machine.id, machine.replica?.store.index ?? 0, machine.answeredBefore)
    // A new watcher reads the history from the start, and an existing one resumes at this member.
    const reader = new Watch(machine.id, this.checker, (run) => this.world.timeline.after(1, run))
    reader.resume(machine)
    this.#watches.push(reader)
    this.world.pick(this.#watches).resume(machine)
  }

  async storm(): Promise<void> {
    const { world } = this
    const { crashEveryMs, pauseEveryMs, cutEveryMs, changeEveryMs, transferEveryMs } = world.faults
    const anyMachine = (): Machine => world.pick([...this.#machines.values()])
    // In some runs the store is often idle, so that no later write hides a lost message.
    world.often(world.pick([60, 60, 600]), () => {
      const machine = anyMachine()
      for (let left = world.chance(0.1) ? 6 : 1; left > 0; left -= 1)
        this.#clients.operate(machine, world.chance(0.3) ? 4_000 : undefined)
    })
    world.often(changeEveryMs, () => this.#changeMembers(anyMachine()))
    world.often(2 * transferEveryMs, () => anyMachine().restart())
    if (world.chance(0.3)) world.often(3_000, () => this.#fillDisk(anyMachine()))
    world.often(400, () => this.#compare())
    world.often(crashEveryMs, () => anyMachine().crash(world.downMs()))
    world.often(pauseEveryMs, () => anyMachine().pause(world.random.next() * 3_000))
    world.often(cutEveryMs, () => world.cut([...this.#machines.keys()]))
    world.often(5_000, () => {
      anyMachine().wallAheadMs += (world.random.next() * 2 - 1) * 3_600_000
    })
    await this.#runUntil(faultPhaseMs)
  }

  #compare(): void {
    const incarnations = new Set([...this.#machines.values()].flatMap(({ known }) => known?.incarnation ?? []))
    if (incarnations.size > 1) broken('a cluster has one incarnation', [...incarnations].join(', '))
    for (const { id, replica } of this.#machines.values()) {
      if (replica !== undefined) this.checker.compare(id, replica)
    }
  }

  #fillDisk({ id, disk }: Machine): void {
    const { world } = this
    world.say(`the disk of ${id} is full`)
    disk.isFull = true
    world.timeline.after(Math.min(6_000 * world.random.next(), faultPhaseMs - world.timeline.nowMs), () => {
      world.say(`the disk of ${id} has room again`)
      disk.isFull = false
    })
  }

  /** An operator adds a member, or removes one of at least three voters. A change may time out, and still be made. */
  #changeMembers({ id: at, replica, known, isRegistered }: Machine): void {
    if (replica === undefined || known === undefined || !isRegistered) return
    const { world } = this
    const fresh = ids[this.#machines.size]
    if (fresh !== undefined && world.chance(0.5)) {
      world.say(`${at} is asked to add ${fresh}`)
      replica
        .changeMembers({ kind: 'add', id: fresh, peerUrls: peerUrlsOf(fresh), votesAtOnce: world.chance(0.3) })
        .catch(() => undefined)
      this.#install(fresh, null)
      return
    }
    const { voters } = known.status()
    const unfinished = this.#unwanted.find((id) => !known.removed.includes(id))
    if (unfinished === undefined && voters.length < 3) return
    const id = unfinished ?? world.pick(voters)
    world.say(`${at} is asked to remove ${id}`)
    this.#unwanted.push(id)
    replica.changeMembers({ kind: 'remove', id }).catch(() => undefined)
  }

  /** The current members, according to the replica with the highest applied index. */
  get #members(): readonly Machine[] {
    const all = [...this.#machines.values()]
    const [latest] = all
      .flatMap(({ replica }) => replica ?? [])
      .sort((one, other) => other.appliedIndex - one.appliedIndex)
    return all.filter(({ id }) => latest?.members.includes(id) ?? true)
  }

  /** Everything is repaired: each member must take writes again, and all must come to the same state. */
  async recover(): Promise<void> {
    const { timeline } = this.world
    this.world.endStorm()
    const written = new Set<Machine>()
    const lacking = (): Machine[] => this.#members.filter((machine) => !written.has(machine))
    // A restart, split votes and a snapshot may follow each other: then it takes longer.
    const endMs = (): number => faultPhaseMs + (lacking().length > 0 ? 2 * recoveryMs : recoveryMs - settleMs)
    while (timeline.nowMs < endMs()) {
      for (const machine of lacking()) this.#clients.operate(machine, undefined, () => written.add(machine))
      await this.#runUntil(timeline.nowMs + 250)
    }
    for (const { id } of lacking()) broken('a cluster that is whole works', `${id} took no write`)
    const target = Math.max(...this.#members.map(({ replica }) => replica?.appliedIndex ?? 0))
    await this.#runUntil(timeline.nowMs + settleMs)
    for (const { id, replica, known } of this.#members) {
      if (replica === undefined || replica.appliedIndex < target)
        broken('all members catch up', `${id} is at ${replica?.appliedIndex}, not at ${target}`)
      if (!known?.status().voters.includes(id)) broken('a new member gets its vote', `${id} has none`)
      const lateMs = replica.nowMs() - (replica.store.nextDeadlineMs ?? Number.POSITIVE_INFINITY)
      if (lateMs > 1_500) broken('keys end in time', `one at ${id} is ${lateMs.toFixed(0)} ms late`)
    }
    this.#compare()
    this.#clients.end()
    // Resumes the watchers, whose members may all be gone. Only watchers report expired keys to the checker.
    for (const machine of this.#members) for (const watch of this.#watches) watch.resume(machine)
    for (const watch of this.#watches) watch.end()
    this.checker.checkHistory()
  }
}
