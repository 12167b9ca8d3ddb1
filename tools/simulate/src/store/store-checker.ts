/** Checks the guarantees that clients of a replicated store have at any member. A violation ends the simulation. */
import type { Replica } from '@cluster/kv-server/internal'
import type { Store, StoreCommand, StoreCommandResult, StoreEvent, StoreNode } from '@cluster/kv-store'
import { violated } from '@cluster/testing/internal/sim'

type KeyCommand = Exclude<StoreCommand, { kind: 'sync' }>

/** A description of an event that must be equal on all members. */
const textOf = ({ action, path, index, node, previous, timeMs }: StoreEvent): string =>
  `${action} ${path} at ${index}: ${nodeText(previous)} becomes ${nodeText(node)}, ${timeMs.toFixed(0)}`

const nodeText = (node: StoreNode | undefined): string =>
  node === undefined
    ? 'nothing'
    : `${node.value ?? 'directory'} (${node.createdIndex}, ${node.modifiedIndex}, ${node.deadlineMs?.toFixed(0) ?? ''})`

export class StoreChecker {
  /** Every event that a client or watcher received, by store index. */
  readonly #events = new Map<number, { readonly event: StoreEvent; readonly text: string }>()
  readonly #written = new Map<string, number>()
  readonly #states = new Map<number, { readonly id: string; readonly text: string }>()
  /** The answers to check against the key's value at their index, once the whole history is known. */
  readonly #answers: {
    readonly what: string
    readonly command: KeyCommand
    readonly index: number
    readonly answer: string
  }[] = []
  readonly #refused: string[] = []
  /** The earliest virtual time at which each value may expire. */
  readonly #expiries = new Map<string, number>()
  /** The store index after the latest completed operation. No later operation may see a lower one. */
  #endedAt = 0

  #incarnation: string | undefined
  readonly #nowMs: () => number

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  get endedAt(): number {
    return this.#endedAt
  }

  get changes(): number {
    return this.#events.size
  }

  /** A checker for a history that shares this one's events up to `storeIndex`. */
  fork(storeIndex: number): StoreChecker {
    const fork = new StoreChecker(this.#nowMs)
    for (const [index, known] of this.#events) if (index <= storeIndex) fork.#events.set(index, known)
    for (const [value, index] of this.#written) if (index <= storeIndex) fork.#written.set(value, index)
    fork.#refused.push(...this.#refused)
    fork.#endedAt = storeIndex
    return fork
  }

  checkIncarnation(id: string, incarnation: string | undefined): void {
    this.#incarnation ??= incarnation
    if ((incarnation ?? this.#incarnation) !== this.#incarnation)
      violated('a history has one incarnation', `${id} has ${incarnation}, others have ${this.#incarnation}`)
  }

  /** Records that a value must not expire within `ttlMs`. */
  expiresAfter(value: string, ttlMs: number): void {
    this.#expiries.set(value, this.#nowMs() + ttlMs)
  }

  /** A client was told that this value was not written. */
  refused(value: string): void {
    this.#refused.push(value)
  }

  /** Linearizability: an operation takes effect between its call and its answer. */
  ended(what: string, command: KeyCommand, began: number, outcome: StoreCommandResult): void {
    const index = outcome.kind === 'changed' ? outcome.event.index : outcome.index
    const isSeen = outcome.kind === 'changed' ? index > began : index >= began
    if (!isSeen) violated('linearizability', `${what} saw the store at ${index}, not at ${began}`)
    this.#endedAt = Math.max(this.#endedAt, index)
    if (outcome.kind === 'changed') this.heard(what, outcome.event)
    this.#answers.push({
      what,
      command,
      index: outcome.kind === 'changed' ? index - 1 : index,
      answer: answerOf(outcome),
    })
  }

  heard(who: string, event: StoreEvent): void {
    const text = textOf(event)
    const known = this.#events.get(event.index)
    if (known !== undefined) {
      if (known.text !== text)
        violated('all members report the same events', `${who} has ${text}, others have ${known.text}`)
      return
    }
    this.#events.set(event.index, { event, text })
    const { action, node, previous } = event
    const earliestMs = action === 'expire' ? this.#expiries.get(previous?.value ?? '') : undefined
    if (earliestMs !== undefined && this.#nowMs() < earliestMs) {
      violated('no key expires early', `${text}, ${(earliestMs - this.#nowMs()).toFixed(0)} ms early`)
    }
    if (node?.value === undefined) return
    const before = this.#written.get(node.value)
    if (before !== undefined) violated('a write takes effect once', `${text}, and at ${before}`)
    this.#written.set(node.value, event.index)
  }

  /** Members that have applied the same entries have the same state. */
  compare(id: string, { appliedIndex, appliedTerm, members, store }: Replica): void {
    const text = `term ${appliedTerm}, members ${members} (listed: ${store.childrenOf('/0/members')}), ${stateOf(store)}`
    const known = this.#states.get(appliedIndex)
    if (known === undefined) this.#states.set(appliedIndex, { id, text })
    else if (known.text !== text) {
      violated(
        'all members have the same state',
        `after entry ${appliedIndex} ${id} has ${text}, ${known.id} ${known.text}`,
      )
    }
  }

  /** Checks that a watcher received every event in its range. */
  watched(who: string, indexes: readonly number[], fromIndex: number): void {
    const toIndex = indexes.at(-1) ?? 0
    const heard = new Set(indexes)
    for (const [index, { text }] of this.#events) {
      if (index < fromIndex || index > toIndex || heard.has(index)) continue
      violated('a watcher misses no event', `${who} got ${fromIndex} to ${toIndex}, but not ${text}`)
    }
  }

  /**
   * The final check: each event must follow from the previous one, and each answer must match the state at its index.
   */
  checkHistory(): void {
    const changes = [...this.#events.values()].map(({ event }) => event).sort((one, other) => one.index - other.index)
    const valueAt = (path: string, index: number): string | undefined =>
      changes.findLast((event) => event.index <= index && event.path === path)?.node?.value
    for (const event of changes) {
      const before = valueAt(event.path, event.index - 1)
      if (event.previous?.value !== before) violated('no write is lost', `${textOf(event)}, after ${before}`)
    }
    for (const { what, command, index, answer } of this.#answers) {
      const expected = rightAnswer(command, valueAt(command.path, index))
      if (answer !== expected)
        violated('answers match the model', `${what} at ${index} gave ${answer}, not ${expected}`)
    }
    for (const value of this.#refused) if (this.#written.has(value)) violated('a refused write has no effect', value)
  }
}

function answerOf(outcome: StoreCommandResult): string {
  if (outcome.kind === 'changed') return `now ${outcome.event.node?.value ?? 'nothing'}`
  if (outcome.kind === 'refused') return `error ${outcome.code}`
  return outcome.kind === 'file' ? `read ${outcome.node.value}` : outcome.kind
}

/** The expected answer to a command, given the key's current value. */
function rightAnswer(command: KeyCommand, value: string | undefined): string {
  const changed = `now ${'value' in command ? command.value : 'nothing'}`
  if (command.kind === 'set' || command.kind === 'create-in-order') return changed
  if (command.kind === 'create') return value === undefined ? changed : 'error 105'
  if (value === undefined) return 'error 100'
  if ('compare' in command && (command.compare.value ?? value) !== value) return 'error 101'
  return command.kind === 'get' ? `read ${value}` : changed
}

/** Keys with their values, indexes and deadlines. */
export function stateOf(store: Store): string {
  const reading = store.read('/1', { isRecursive: true, isSorted: true })
  if (reading.kind !== 'listing') return reading.kind
  const nodes: string[] = []
  while (!reading.isComplete) {
    for (const node of reading.next()) nodes.push('more' in node ? node.more : `${node.name} ${nodeText(node)}`)
  }
  return `${store.index}: ${nodes.join('; ')}`
}
