/**
 * One life of a replicated store: the real members of a cluster of `kvd` in one thread, with clients that write, read and
 * watch. Twenty seconds of storm, ten of calm; the seed decides everything.
 */

import type { Command } from '@cluster/kv-store/v2'
import { encodeFounders, type PeerMessage } from '@cluster/replica/parts'
import { broken, promiseOf, recoveryMs, type SimOptions, type SimOutcome, stormMs, World } from '@cluster/sim'
import { Machine } from './machine.ts'
import { StoreJudge } from './store-judge.ts'
import { Watch } from './watch.ts'

const ids = ['a1', 'b2', 'c3']
const keys = ['k1', 'k2', 'k3', 'k4']

export async function simulateStore(seed: number, options: SimOptions = {}): Promise<SimOutcome> {
  const life = new StoreLife(seed, options)
  let promise: string | undefined
  try {
    await life.storm()
    await life.recover()
  } catch (error) {
    promise = promiseOf(error)
  }
  const { world, judge } = life
  const { timeline, transcript } = world
  return { broken: promise, atMs: timeline.nowMs, entries: judge.changes, terms: 0, transcript }
}

class StoreLife {
  readonly world: World
  readonly judge: StoreJudge
  readonly #isDetailed: boolean
  readonly #machines: ReadonlyMap<string, Machine>
  readonly #watches: Watch[] = []
  #failure: Error | undefined
  #nextValue = 1

  constructor(seed: number, { isDetailed = false }: SimOptions) {
    this.world = new World(seed)
    this.judge = new StoreJudge(() => this.world.timeline.nowMs)
    this.#isDetailed = isDetailed
    const founding = encodeFounders(ids.map((id) => ({ id, peerUrls: [`http://${id}:2380`] })))
    const around = {
      world: this.world,
      founding,
      send: (message: PeerMessage, bytes: Uint8Array) => this.#send(message, bytes),
      answeredAt: () => this.judge.endedAt,
      onServing: (machine: Machine) => this.#serve(machine),
      onFailure: (error: Error) => {
        this.#failure ??= error
      },
    }
    this.#machines = new Map(ids.map((id) => [id, new Machine({ id, ...around })]))
  }

  async #runUntil(endMs: number): Promise<void> {
    const { timeline } = this.world
    for (let run = timeline.next(endMs); run !== undefined; run = timeline.next(endMs)) {
      run()
      // What awaits something goes on by one step, so that anything else may happen between two.
      await undefined
      if (this.#failure !== undefined) throw this.#failure
    }
  }

  #send(message: PeerMessage, bytes: Uint8Array): void {
    if (message.type === 'request-vote') this.judge.voted(message.from, message.from, message.term)
    if (message.type === 'vote' && message.isGranted) this.judge.voted(message.from, message.to, message.term)
    const isSent = this.world.carry(message, () => this.#machines.get(message.to)?.receive(bytes))
    if (this.#isDetailed) this.world.sayMessage(message, isSent)
  }

  #serve(machine: Machine): void {
    this.world.say(`${machine.id} serves clients`)
    this.judge.serves(machine.id, machine.replica?.store.index ?? 0, machine.answeredBefore)
    // One client reads the history from its beginning, another one goes on where it was.
    const reader = new Watch(machine.id, this.judge, (run) => this.world.timeline.after(1, run))
    reader.resume(machine)
    this.#watches.push(reader)
    this.world.pick(this.#watches).resume(machine)
  }

  async storm(): Promise<void> {
    const { world } = this
    const { crashEveryMs, pauseEveryMs, cutEveryMs } = world.weather
    const anyMachine = (): Machine => world.pick([...this.#machines.values()])
    world.often(40, () => this.#operate(anyMachine()))
    world.often(400, () => this.#compare())
    world.often(crashEveryMs, () => anyMachine().crash(world.downMs()))
    world.often(pauseEveryMs, () => anyMachine().pause(world.random.next() * 3_000))
    world.often(cutEveryMs, () => world.cut(ids))
    world.often(5_000, () => {
      anyMachine().wallAheadMs += (world.random.next() * 2 - 1) * 3_600_000
    })
    await this.#runUntil(stormMs)
  }

  #compare(): void {
    for (const { id, replica } of this.#machines.values()) {
      if (replica !== undefined) this.judge.compare(id, replica.appliedIndex, replica.store)
    }
  }

  /** A client does something at this member. */
  #operate({ id, replica }: Machine, onDone: () => void = () => undefined): void {
    if (replica === undefined) return
    const { random } = this.world
    const path = `/1/${this.world.pick(keys)}`
    const ttlMs = random.next() < 0.3 ? 6_000 * random.next() : undefined
    const deadlineMs = ttlMs === undefined ? undefined : replica.nowMs() + ttlMs
    const command = this.#draw(path, deadlineMs, replica.store.valueOf(path))
    // A member that has just started hears the leader's time, perhaps late; the next message is a second later.
    if (ttlMs !== undefined && 'value' in command) this.judge.promised(command.value, ttlMs - 1_500)
    const began = this.judge.endedAt
    const what = `${command.kind} of ${path} at ${id}`
    replica.propose(command, (settled) => {
      if (settled.kind === 'failed') return
      this.judge.ended(what, path, began, settled.outcome)
      onDone()
    })
  }

  #draw(path: string, deadlineMs: number | undefined, value: string | undefined): Command {
    const luck = this.world.random.next()
    const written = { path, value: `v${this.#nextValue++}`, deadlineMs }
    if (luck < 0.4) return { kind: 'set', isDirectory: false, isRefresh: false, ...written }
    if (luck < 0.6) return { kind: 'get', path, isRecursive: false, isSorted: false }
    if (luck < 0.7) return { kind: 'create-in-order', isDirectory: false, ...written, path: '/1/queue' }
    if (luck < 0.8) return { kind: 'delete', path, isDirectory: false, isRecursive: false }
    return { kind: 'compare-and-swap', isRefresh: false, ...written, compare: { value, index: undefined } }
  }

  /** Everything is repaired: each member must answer again, and all must come to the same state. */
  async recover(): Promise<void> {
    const { timeline } = this.world
    this.world.endStorm()
    const answered = new Set<string>()
    for (let left = recoveryMs; left > 0; left -= 500) {
      if (left > 1_000) {
        for (const machine of this.#machines.values()) this.#operate(machine, () => answered.add(machine.id))
      }
      await this.#runUntil(timeline.nowMs + 500)
    }
    for (const id of ids) if (!answered.has(id)) broken('a cluster that is whole works', `${id} answered nobody`)
    this.#compare()
    const indexes = new Set([...this.#machines.values()].map(({ replica }) => replica?.appliedIndex))
    if (indexes.size !== 1) broken('all members catch up', `they are at ${[...indexes].join(' and ')}`)
    for (const watch of this.#watches) watch.end()
    this.judge.checkReads()
  }
}
