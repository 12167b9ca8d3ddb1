/** Simulated clients that write and read a few keys, and report each answer to the checker of the member's history. */
import { type RunningReplica, submitCommand } from '@cluster/kv-server/internal'
import type { StoreCommand } from '@cluster/kv-store'
import type { Entry } from '@cluster/raft'
import { readProposalTimeMs } from '@cluster/replica/internal'
import { type Process, type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import type { History } from './history.ts'

type KeyCommand = Exclude<StoreCommand, { kind: 'sync' }>

/** What a client needs from a machine. */
export type CalledMachine = {
  readonly name: string
  readonly history: History
  readonly replica: RunningReplica | undefined
  readonly member: { readonly process: Process; readonly replica: RunningReplica | undefined } | undefined
}

type Call = {
  readonly what: string
  readonly machine: CalledMachine
  readonly replica: RunningReplica
  readonly startMs: number
  /** Set when the client is told of a failure after which the write must no longer be forwarded. */
  failure?: string
}

export const proposalTimeoutMs = 7_000
/** The documented bound is the timeout plus 2 s. The clocks of proposer and leader may each be 0.75 s off. */
const appendAgeMsMax = proposalTimeoutMs + 2_000 + 1_500
const keys = ['k1', 'k2', 'k3', 'k4']

const timeOf = ({ buffer, byteOffset }: Uint8Array): number => readProposalTimeMs(new DataView(buffer), byteOffset)

export class Clients {
  readonly #world: SimulationEnvironment
  readonly #check: (run: () => void) => void
  readonly #waiting = new Set<Call>()
  /** The writes, by the cluster time in their proposal. The writes of one burst share it, and so their fate. */
  readonly #writes = new Map<number, Call>()
  #nextValue = 1
  /** While set, `burst` sends nothing. */
  isIdle = false

  /** @param check as in `MemberEnvironment` */
  constructor(world: SimulationEnvironment, check: (run: () => void) => void) {
    this.#world = world
    this.#check = check
  }

  /** Sends random operations to a member. Some writes have a TTL, and some clients abort their call. */
  burst(machine: CalledMachine, count: number): void {
    const world = this.#world
    const { replica } = machine
    if (replica === undefined || this.isIdle) return
    const isAlone = count === 1 && !this.#writes.has(replica.nowMs())
    for (let left = count; left > 0; left -= 1) {
      const ttlMs = world.chance(0.3) ? 4_000 * world.random.next() : undefined
      const command = this.#draw(replica, ttlMs === undefined ? undefined : replica.nowMs() + ttlMs)
      // The member that writes the key and the one that expires it may each be up to 0.75 s off.
      if (ttlMs !== undefined && 'value' in command) machine.history.store.expiresAfter(command.value, ttlMs - 1_500)
      const abortMs = isAlone && world.chance(0.08) ? 1_500 * world.random.next() ** 2 : undefined
      this.#submit(machine, replica, command, { abortMs })
    }
  }

  write(machine: CalledMachine, onWritten: () => void): void {
    if (machine.replica === undefined) return
    const value = `v${this.#nextValue++}`
    const command = {
      kind: 'set',
      path: '/1/k1',
      value,
      isDirectory: false,
      deadlineMs: undefined,
      isRefresh: false,
    } as const
    this.#submit(machine, machine.replica, command, { onWritten })
  }

  #submit(
    machine: CalledMachine,
    replica: RunningReplica,
    command: KeyCommand,
    { abortMs, onWritten }: { readonly abortMs?: number | undefined; readonly onWritten?: () => void },
  ): void {
    const { timeline, reach } = this.#world
    const { store: checker, raft } = machine.history
    const lowestIndex = raft.committedIndex + (command.kind === 'get' ? 0 : 1)
    const began = checker.endedAt
    const what = `${command.kind} of ${command.path} at ${machine.name}`
    const call: Call = { what, machine, replica, startMs: timeline.nowMs }
    this.#waiting.add(call)
    const timeMs = replica.nowMs()
    if (command.kind !== 'get') this.#writes.set(timeMs, call)
    const controller = abortMs === undefined ? undefined : new AbortController()
    if (abortMs !== undefined) machine.member?.process.after(abortMs, () => controller?.abort('the client gives up'))
    const settle: Parameters<typeof submitCommand>[2] = (settled) => {
      if (!this.#waiting.delete(call)) violated('every call gets one answer', `${what} got two`)
      if (settled.kind === 'applied') {
        if (settled.index < lowestIndex || settled.index > raft.committedIndex)
          violated('linearizability', `${what} takes effect at entry ${settled.index}, and began at ${lowestIndex}`)
        checker.ended(what, command, began, settled.outcome)
        onWritten?.()
      } else if (settled.failure === 'no-space' && 'value' in command) checker.refused(command.value)
      else if (settled.failure === 'timeout' || settled.failure === 'aborted') {
        call.failure = settled.failure
        reach(`a call fails with ${settled.failure}`)
      }
    }
    submitCommand(replica, command, (settled) => this.#check(() => settle(settled)), controller?.signal)
  }

  /** Checks that a member does not forward a write whose client was told that it failed. */
  forwarded(name: string, proposals: readonly Uint8Array[]): void {
    for (const data of proposals) {
      const call = this.#writes.get(timeOf(data))
      if (call?.failure !== undefined && call.machine.name === name)
        violated('a failed write stays failed', `${call.what} is forwarded after it has failed with ${call.failure}`)
    }
  }

  /** Checks that a leader does not append a write that is past its deadline. */
  appended(name: string, entries: readonly Entry[]): void {
    const { nowMs } = this.#world.timeline
    for (const { kind, data } of entries) {
      const call = kind === 'command' ? this.#writes.get(timeOf(data)) : undefined
      if (call === undefined) continue
      if (nowMs - call.startMs > appendAgeMsMax)
        violated('no late write', `${name} appends ${call.what} after ${(nowMs - call.startMs).toFixed(0)} ms`)
    }
  }

  #draw({ store }: RunningReplica, deadlineMs: number | undefined): KeyCommand {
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

  /** Describes a call that a running member has not answered yet. */
  findUnanswered(): string | undefined {
    const call = [...this.#waiting].find(({ machine, replica }) => machine.member?.replica === replica)
    return call && `${call.what} gets no answer`
  }
}
