/** Simulated clients of the v3 API: they write, read, compact, keep leases alive and watch, and tell the checker. */
import type { MvccFailure, RunningReplica } from '@cluster/kv-server/internal/one-thread'
import {
  decodeKeyValue,
  type MvccCommand,
  type MvccOutcome,
  type MvccStore,
  type MvccWatcher,
  type Operation,
  type PutRequest,
  prefixRange,
} from '@cluster/kv-store/v3'
import { type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import type { CalledMachine } from './clients.ts'
import { validFraction } from './lease-clients.ts'

type Pending = { readonly what: string; readonly machine: CalledMachine; readonly replica: RunningReplica }

const keys = ['a1', 'a2', 'a3', 'b1', 'b2', 'b3']
const ranges = [prefixRange(''), prefixRange('a'), { key: 'a2', rangeEnd: 'b2' }, { key: 'b1' }]

export class MvccClients {
  readonly #world: SimulationEnvironment
  readonly #check: (run: () => void) => void
  readonly #calls = new Set<Pending>()
  readonly #watches = new Map<Pending, () => MvccWatcher>()
  #writes = 0
  #lastLease = 0n
  /** While false, no lease is granted or renewed. */
  holdsLeases = true

  /** @param check as in `MemberEnvironment` */
  constructor(world: SimulationEnvironment, check: (run: () => void) => void) {
    this.#world = world
    this.#check = check
  }

  /** Sends random requests to a member. */
  burst(machine: CalledMachine, count: number): void {
    const world = this.#world
    const { replica, history } = machine
    if (replica === undefined) return
    for (let left = count; left > 0; left -= 1) {
      const luck = world.random.next()
      if (luck < 0.2 && !this.holdsLeases) continue
      if (luck < 0.06) this.#grant(machine, replica)
      else if (luck < 0.2) this.#renew(machine, replica)
      else if (luck < 0.25) {
        const revision = history.mvcc.revision - world.pick([0, 1, 8])
        replica.v3.submit(
          { kind: 'compact', revision },
          this.#call('compact', machine, replica, () => undefined),
        )
      } else this.#operate(machine, replica, this.#draw(replica.v3.store))
    }
  }

  /** Returns the callback of a call, which must be called once. */
  #call<Settled>(kind: string, machine: CalledMachine, replica: RunningReplica, onSettled: (settled: Settled) => void) {
    const call = { what: `v3 ${kind} at ${machine.name}`, machine, replica }
    const { mvcc } = machine.history
    this.#calls.add(call)
    return (settled: Settled): void =>
      this.#check(() => {
        if (!this.#calls.delete(call)) violated('every call gets one answer', `${call.what} got two`)
        mvcc.observe(replica.v3.store)
        onSettled(settled)
      })
  }

  #operate(machine: CalledMachine, replica: RunningReplica, operation: Operation): void {
    const { mvcc } = machine.history
    const [what, began] = [`${operation.kind} at ${machine.name}`, mvcc.endedAt]
    const onSettled = (settled: MvccOutcome<Operation> | MvccFailure): void => {
      if (settled.kind !== 'failed' && settled.kind !== 'refused') mvcc.ended(what, operation, began, settled)
      else if (settled.kind === 'refused' && !isRightRefusal(operation, settled.code, replica.v3.store))
        violated('answers match the model', `${what} was refused with ${settled.code}`)
      else if (operation.kind === 'put' && (settled.kind === 'refused' || settled.failure === 'no-space'))
        mvcc.refused(operation)
    }
    replica.v3.submit(operation, this.#call(operation.kind, machine, replica, onSettled))
  }

  /** Each lease gets a key that no client deletes, so that key's deletion is the lease's expiry. */
  #grant(machine: CalledMachine, replica: RunningReplica): void {
    const [id, ttlSeconds] = [++this.#lastLease, this.#world.pick([2, 3, 5])]
    const untilMs = this.#world.timeline.nowMs + 1000 * ttlSeconds * validFraction
    const { mvcc } = machine.history
    const onSettled = ({ kind }: { readonly kind: string }): void => {
      if (kind !== 'lease-grant') return
      mvcc.leased(id, untilMs)
      this.#operate(machine, replica, { ...this.#put(`lease${id}`), lease: id })
    }
    replica.v3.submit({ kind: 'lease-grant', id, ttlSeconds }, this.#call('grant', machine, replica, onSettled))
  }

  #renew(machine: CalledMachine, replica: RunningReplica): void {
    const [{ mvcc }, { nowMs }] = [machine.history, this.#world.timeline]
    for (const id of [this.#lastLease, this.#lastLease - 1n]) {
      replica.v3.renew(
        id,
        this.#call('renewal', machine, replica, (settled) => {
          if (settled.kind === 'renewed' && settled.ttlSeconds > 0)
            mvcc.leased(id, nowMs + 1000 * settled.ttlSeconds * validFraction)
        }),
      )
    }
  }

  #put(key: string): PutRequest {
    const value = new Uint8Array(4 + (this.#world.chance(0.04) ? Math.floor(600 * this.#world.random.next()) : 0))
    new DataView(value.buffer).setUint32(0, ++this.#writes)
    return { kind: 'put', key, value, prevKv: true }
  }

  #draw(store: MvccStore): Operation {
    const world = this.#world
    const [key, luck] = [world.pick(keys), world.random.next()]
    if (luck < 0.3) return this.#put(key)
    if (luck < 0.4) return { kind: 'delete-range', ...world.pick([{ key }, ...ranges.slice(1)]), prevKv: true }
    if (luck < 0.75) {
      const revision = world.chance(0.3) ? Math.max(1, store.revision - world.pick([1, 3, 10])) : 0
      return { kind: 'range', ...world.pick(ranges), limit: world.pick([0, 2]), revision }
    }
    const seen = store.read({ kind: 'range', key })
    const operand = seen.kind === 'range' && seen.kvs[0] ? decodeKeyValue(seen.kvs[0]).modRevision : 0
    return {
      kind: 'txn',
      compare: [{ key, target: 'mod', result: 'equal', operand }],
      success: [this.#put(key), this.#put(world.pick(keys.filter((other) => other !== key)))],
      failure: [{ kind: 'range', key }],
    }
  }

  /** Watches at a member for as long as it runs, from a revision in the past. Some clients are slow to read. */
  watch(machine: CalledMachine): void {
    const world = this.#world
    const { replica, member } = machine
    if (replica === undefined || member === undefined) return
    const [{ store }, { mvcc }] = [replica.v3, machine.history]
    const [who, range, delayMs] = [`a v3 watcher at ${machine.name}`, world.pick(ranges), world.pick([0, 0, 700])]
    let from = Math.max(2, store.compactRevision + 1, store.revision - world.pick([0, 5, 100]))
    const wake = (): void => void member.process.after(delayMs * world.random.next(), () => this.#check(take))
    const open = (): MvccWatcher => store.watch({ ...range, startRevision: from, prevKv: true }, wake)
    let watcher = open()
    const take = (): void => {
      mvcc.observe(store)
      const batch = watcher.take()
      if (batch.kind === 'events') {
        mvcc.watched(who, range, [from, batch.revision], batch.events)
        from = Math.max(from, batch.revision + 1)
      } else {
        if (from > store.compactRevision)
          violated('watches are in order and complete', `${who} is cancelled at ${from}`)
        world.reach('a v3 watcher is compacted')
        from = batch.compactRevision + 1
        watcher = open()
      }
      if (!watcher.isSynced) wake()
    }
    if (!watcher.isSynced) wake()
    this.#watches.set({ what: who, machine, replica }, () => watcher)
  }

  /** Describes a call that a running member has not answered yet, or a watcher that has not caught up. */
  findUnanswered(): string | undefined {
    const behind = [...this.#watches].filter(([, watcher]) => !watcher().isSynced).map(([watch]) => watch)
    const call = [...this.#calls, ...behind].find(({ machine, replica }) => machine.member?.replica === replica)
    return call && `${call.what} gets no answer`
  }
}

function isRightRefusal(command: MvccCommand, code: string, store: MvccStore): boolean {
  if (command.kind === 'put')
    return code === 'lease-not-found' && !store.leases.has(command.lease ?? 0n) && !!command.lease
  return (
    command.kind === 'range' && code === 'compacted' && !!command.revision && command.revision < store.compactRevision
  )
}
