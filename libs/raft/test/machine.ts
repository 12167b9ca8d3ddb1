/** A member with a disk that forgets what was not flushed, and a state machine that remembers what it applied. */
import type { Random } from '@cluster/prelude'
import { assert } from '@cluster/prelude'
import {
  type Entry,
  firstSnapshot,
  type HardState,
  type Message,
  Raft,
  type RaftOptions,
  type Ready,
  type Snapshot,
} from '@cluster/raft'

export type MachineOptions = Omit<RaftOptions, 'hardState' | 'entries' | 'applied' | 'random'> & {
  readonly random?: Random
}

/** Always draws the longest election timeout, so that tests control which member is elected. */
const longestTimeout: Random = { next: () => 0.99 }

export class Machine {
  readonly id: string
  readonly #options: MachineOptions
  /** Undefined: it is down. */
  #raft: Raft | undefined
  snapshot: Snapshot | undefined
  hardState: HardState | undefined
  entries: readonly Entry[] = []
  /** Written and not flushed. */
  #writes: Ready[] = []
  /** How often it started. */
  boots = 0
  /** What the state machine holds: the commands since the beginning, in order. */
  commands: number[] = []
  /** Told of each entry that is applied, and of each snapshot that is installed. */
  onApplied: (entry: Entry) => void = () => undefined
  onInstalled: (snapshot: Snapshot) => void = () => undefined
  onRead: (read: Ready['reads'][number]) => void = () => undefined

  constructor(options: MachineOptions) {
    this.id = options.id
    this.#options = options
    this.snapshot = options.snapshot
    this.start()
  }

  get raft(): Raft {
    assert(this.#raft !== undefined, `${this.id} runs`)
    return this.#raft
  }

  get isUp(): boolean {
    return this.#raft !== undefined
  }

  get isFlushed(): boolean {
    return this.#writes.length === 0
  }

  /** Takes what is ready: applies, and writes without flushing. Returns the messages that may leave at once. */
  work(): readonly Message[] {
    const messages: Message[] = []
    for (let ready = this.raft.ready(); ready !== undefined; ready = this.raft.ready()) {
      messages.push(...ready.sendNow)
      this.#writes.push(ready)
      for (const entry of ready.committed) {
        if (entry.kind === 'command') this.commands.push(numberIn(entry.data))
        this.onApplied(entry)
      }
      for (const read of ready.reads) this.onRead(read)
      const last = ready.committed.at(-1)
      if (last !== undefined) this.raft.applied(last.index)
    }
    return messages
  }

  /** Flushes the oldest writes, all by default. Returns the messages that waited for it. */
  flush(count: number = this.#writes.length): readonly Message[] {
    const done = this.#writes.splice(0, count)
    for (const { persist } of done) this.#store(persist)
    const last = done.at(-1)
    if (last !== undefined) this.raft.persisted(last.number)
    return done.flatMap(({ sendAfterSync }) => sendAfterSync)
  }

  #store({ snapshot, entries, hardState }: Ready['persist']): void {
    if (snapshot !== undefined) {
      this.snapshot = snapshot
      this.entries = []
      this.commands = commandsIn(snapshot.data)
      this.onInstalled(snapshot)
    }
    const [first] = entries
    if (first !== undefined) this.entries = [...this.entries.filter(({ index }) => index < first.index), ...entries]
    if (hardState !== undefined) this.hardState = hardState
  }

  /** Stores a snapshot of the state machine, and forgets the log but for the last `kept` entries. */
  compact(kept = 0): void {
    const { applied, firstIndex } = this.raft.status
    const upTo = applied - kept
    if (upTo < firstIndex) return
    const snapshot = this.raft.snapshotAt(applied, new Uint8Array(Uint32Array.from(this.commands).buffer))
    this.snapshot = snapshot
    // The entry at the end stays: its term is needed at the next start.
    this.entries = this.entries.filter(({ index }) => index >= upTo)
    this.raft.compact(snapshot, upTo)
  }

  /** The process ends, in the middle of whatever it did. */
  crash(): void {
    this.#raft = undefined
    this.#writes = []
  }

  start(): void {
    const { snapshot, hardState, entries } = this
    this.boots += 1
    this.commands = snapshot === undefined ? [] : commandsIn(snapshot.data)
    this.#raft = new Raft({ random: longestTimeout, ...this.#options, snapshot, hardState, entries })
  }
}

/** A command of the tests is a number. */
export const command = (value: number): Uint8Array => new Uint8Array(Uint32Array.of(value).buffer)

const commandsIn = (data: Uint8Array): number[] => [...new Uint32Array(data.slice().buffer)]

export const numberIn = (data: Uint8Array): number => commandsIn(data)[0] ?? 0

/** One of the founding members a, b and c. */
export const founder = (id: string, settings: Partial<MachineOptions> = {}): Machine =>
  new Machine({ ...settings, id, snapshot: firstSnapshot(['a', 'b', 'c']) })

/** A member's replies to a message, after its writes are flushed. */
export function answersOf(machine: Machine, message: Message): readonly Message[] {
  machine.raft.step(message)
  return [...machine.work(), ...machine.flush()]
}
