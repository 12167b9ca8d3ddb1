/** Simulated clients that write and read a few keys, and report each answer to the checker. */
import { type RunningReplica, submit } from '@cluster/kv-server/one-thread'
import type { Command } from '@cluster/kv-store/v2'
import { timeOfEntry } from '@cluster/replica/formats'
import type { PeerMessage } from '@cluster/replica/parts'
import { broken, type World } from '@cluster/testing/sim'
import type { Machine } from './machine.ts'
import type { StoreChecker } from './store-checker.ts'

const keys = ['k1', 'k2', 'k3', 'k4']

export class Clients {
  readonly #world: World
  readonly #checker: StoreChecker
  readonly #check: (run: () => void) => void
  readonly #waiting = new Set<{ readonly what: string; readonly machine: Machine; readonly replica: RunningReplica }>()
  /** The calls that have timed out, by member and the time in their proposal. */
  readonly #timedOut = new Map<string, string>()
  #nextValue = 1

  /** @param check as in `MachineOptions` */
  constructor(world: World, checker: StoreChecker, check: (run: () => void) => void) {
    this.#world = world
    this.#checker = checker
    this.#check = check
  }

  /** Sends a random operation to this member. A write gets a TTL of up to `ttlMsMax`, or none if that is undefined. */
  operate(machine: Machine, ttlMsMax: number | undefined, onWritten: () => void = () => undefined): void {
    const { id, replica } = machine
    if (replica === undefined) return
    const checker = this.#checker
    const ttlMs = ttlMsMax === undefined ? undefined : ttlMsMax * this.#world.random.next()
    const command = this.#draw(replica, ttlMs === undefined ? undefined : replica.nowMs() + ttlMs)
    // Clocks drift: the member that writes the key and the one that expires it may each be up to 0.75 s off.
    if (ttlMs !== undefined && 'value' in command) checker.promised(command.value, ttlMs - 1_500)
    const began = checker.endedAt
    const call = { what: `${command.kind} of ${command.path} at ${id}`, machine, replica }
    this.#waiting.add(call)
    const proposal = `${id} ${replica.nowMs()}`
    submit(replica, command, (settled) =>
      this.#check(() => {
        if (!this.#waiting.delete(call)) broken('every call gets one answer', `${call.what} got two`)
        if (settled.kind === 'applied') checker.ended(call.what, command, began, settled.outcome)
        else if (settled.failure === 'timeout' && command.kind !== 'get') this.#timedOut.set(proposal, call.what)
        if (!('value' in command)) return
        if (settled.kind === 'applied') onWritten()
        else if (settled.failure === 'no-space') checker.refused(command.value)
      }),
    )
  }

  /** Checks that a member does not forward a proposal whose client was told of a timeout. */
  sent(message: PeerMessage): void {
    if (message.type !== 'proposals') return
    for (const { buffer, byteOffset } of message.data) {
      const what = this.#timedOut.get(`${message.from} ${timeOfEntry(new DataView(buffer), byteOffset)}`)
      if (what !== undefined) broken('a failed write stays failed', `${what} is forwarded after its timeout`)
    }
  }

  #draw({ store }: RunningReplica, deadlineMs: number | undefined): Exclude<Command, { kind: 'sync' }> {
    const world = this.#world
    const path = `/1/${world.pick(keys)}`
    // Some values span several sectors, so that a write can tear within them.
    const value = `v${this.#nextValue++}`.padEnd(world.chance(0.06) ? 1_500 * world.random.next() : 0, '.')
    const written = { path, value, deadlineMs, isRefresh: false }
    const compare = { value: store.valueOf(path), index: undefined }
    const luck = world.random.next()
    if (luck < 0.3) return { kind: 'set', isDirectory: false, ...written }
    if (luck < 0.35) return { kind: 'create', isDirectory: false, ...written }
    if (luck < 0.4) return { kind: 'update', ...written }
    if (luck < 0.6) return { kind: 'get', path, isRecursive: false, isSorted: false }
    if (luck < 0.7) return { kind: 'create-in-order', isDirectory: false, ...written, path: '/1/queue' }
    if (luck < 0.75) return { kind: 'delete', path, isDirectory: false, isRecursive: false }
    if (luck < 0.8) return { kind: 'compare-and-delete', path, compare }
    return { kind: 'compare-and-swap', ...written, compare }
  }

  /** Checks that every call was answered, except calls to processes that have ended. */
  end(): void {
    for (const { what, machine, replica } of this.#waiting) {
      if (machine.replica === replica) broken('every call gets one answer', `${what} got none`)
    }
  }
}
