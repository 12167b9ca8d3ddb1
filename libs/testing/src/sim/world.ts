/** The state that all machines of a simulated cluster share: time, randomness, the network and the transcript. */
import { type Random, seededRandom } from '@cluster/prelude'
import { disableFaults, drawRandomFaultRates, type FaultRates } from './faults.ts'
import { DiscreteEventScheduler } from './timeline.ts'
import { violated } from './violation.ts'

/** A run has two phases, in virtual time: faults, then recovery, in which the cluster must work again. */
export const faultPhaseMs = 20_000
export const recoveryPhaseMs = 10_000

const recordedMax = 48

export class SimulationEnvironment {
  readonly timeline = new DiscreteEventScheduler()
  readonly random: Random
  /** A readable transcript, one line per event. */
  readonly transcript: string[] = []
  /** The situations that the run has reached. Tests use them to verify that a seed still exercises its scenario. */
  readonly reached = new Set<string>()
  /** The fault rates that were chosen at random for this run. */
  readonly drawn: FaultRates
  /** The rates in force: `drawn`, or none while faults are suspended. */
  faults: FaultRates
  /** For each recipient, copies of recent messages that `replayTo` delivers again. */
  readonly #recorded = new Map<string, (() => void)[]>()
  /** Directed links that drop every message. */
  readonly #cuts = new Set<string>()
  #endMs = Number.POSITIVE_INFINITY

  /** @param overrides replace some of the drawn rates */
  constructor(seed: number, overrides: Partial<FaultRates> = {}) {
    this.random = seededRandom(seed)
    this.drawn = { ...drawRandomFaultRates(this.random), ...overrides }
    this.faults = this.drawn
  }

  get hasFaults(): boolean {
    return this.faults === this.drawn
  }

  readonly reach = (situation: string): void => {
    this.reached.add(situation)
  }

  say(text: string): void {
    this.transcript.push(`${(this.timeline.nowMs / 1000).toFixed(3)} ${text}`)
  }

  /** Records a message in the transcript, without its payload. */
  sayMessage({ type, from, to, ...fields }: Readonly<Record<'type' | 'from' | 'to', string>>, isSent: boolean): void {
    const shown = Object.entries<unknown>(fields).flatMap(([name, value]) => {
      if (Array.isArray(value)) return [`${value.length} ${name}`]
      if (typeof value !== 'object' || value === null) return [`${name} ${value}`]
      return 'index' in value ? [`${name} of ${value.index}`] : []
    })
    this.say(`${isSent ? '' : '(lost) '}${from} → ${to} ${type} ${shown.join(', ')}`)
  }

  chance(part: number): boolean {
    return this.random.next() < part
  }

  pick<Item>(items: readonly Item[]): Item {
    return (
      items[Math.floor(this.random.next() * items.length)] ?? violated('the simulation is sound', 'an empty choice')
    )
  }

  /** Like `repeat`, but skips the action while faults are suspended. */
  inject(meanMs: number, run: () => void): void {
    this.repeat(meanMs, () => this.hasFaults && run())
  }

  /** Repeats an action with this mean interval until the fault phase ends. */
  repeat(meanMs: number, run: () => void): void {
    if (meanMs === Number.POSITIVE_INFINITY) return
    this.timeline.after(meanMs * 2 * this.random.next(), () => {
      if (this.timeline.nowMs >= this.#endMs) return
      run()
      this.repeat(meanMs, run)
    })
  }

  /** Downtime is mostly short, so that a restarted process receives messages that were sent to its predecessor. */
  downMs(): number {
    return 3_000 * this.random.next() ** 3
  }

  /**
   * Delivers a message never, once or several times, with random delays.
   *
   * @param arrive told whether it is the first copy
   * @returns false if the message is lost
   */
  carry({ from, to }: { readonly from: string; readonly to: string }, arrive: (isFirst: boolean) => void): boolean {
    const { lost, repeated, replayed } = this.faults
    if (this.random.next() < lost || this.isCut(from, to)) return false
    if (replayed > 0 && this.chance(replayed)) this.#record(to, () => arrive(false))
    this.timeline.after(this.delayMs(), () => arrive(true))
    if (this.random.next() >= repeated) return true
    // A duplicate may arrive seconds later, as after a reconnect or a replay.
    const lateMs = this.random.next() < 0.3 ? 3_000 * this.random.next() : 0
    this.timeline.after(this.delayMs() + lateMs, () => arrive(false))
    return true
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.size > 0 && this.#cuts.has(`${from} ${to}`)
  }

  #record(to: string, arrive: () => void): void {
    const recorded = this.#recorded.get(to) ?? []
    this.#recorded.set(to, recorded)
    recorded[recorded.length < recordedMax ? recorded.length : Math.floor(this.random.next() * recordedMax)] = arrive
  }

  /** Delivers old messages again, when their recipient is most likely to mistake them for new ones. */
  replayTo(to: string, withinMs: number): void {
    for (const arrive of this.#recorded.get(to) ?? []) this.timeline.after(withinMs * this.random.next(), arrive)
    this.#recorded.delete(to)
  }

  delayMs(): number {
    const { delayMs } = this.faults
    const luck = this.random.next()
    const times = luck < 0.002 ? 100 : luck < 0.02 ? 10 : 1
    return delayMs * times * 2 * this.random.next()
  }

  /** Partitions one direction of a link, isolates a machine, or heals all partitions. */
  cut(machines: readonly string[]): void {
    const [from, to] = [this.pick(machines), this.pick(machines)]
    if (this.random.next() < 0.3) {
      this.say('all partitions are healed')
      this.#cuts.clear()
    } else if (this.random.next() < 0.5) {
      this.say(`messages from ${from} to ${to} are dropped`)
      this.#cuts.add(`${from} ${to}`)
    } else {
      this.isolate([from], machines, this.random.next() * 5_000)
    }
  }

  /** Partitions a group from the other machines. */
  isolate(group: readonly string[], machines: readonly string[], durationMs: number): void {
    this.say(`${group.join(' and ')}: partitioned from the others`)
    const others = machines.filter((other) => !group.includes(other))
    const pairs = group.flatMap((id) => others.flatMap((other) => [`${id} ${other}`, `${other} ${id}`]))
    this.#cutFor(group.join(' and '), pairs, durationMs)
  }

  /** Asymmetric partition: the machine receives messages, but its own are dropped. */
  mute(id: string, machines: readonly string[], durationMs: number): void {
    this.say(`messages from ${id} to ${machines.join(', ')} are dropped`)
    const pairs = machines.map((other) => `${id} ${other}`)
    this.#cutFor(id, pairs, durationMs)
  }

  #cutFor(id: string, pairs: readonly string[], durationMs: number): void {
    for (const pair of pairs) this.#cuts.add(pair)
    this.timeline.after(durationMs, () => {
      this.say(`${id}: reconnected`)
      for (const pair of pairs) this.#cuts.delete(pair)
    })
  }

  /** Heals the network, and injects no further faults. */
  suspendFaults(): void {
    this.say('faults are suspended')
    this.faults = disableFaults(this.drawn)
    this.#cuts.clear()
    this.#recorded.clear()
  }

  resumeFaults(): void {
    this.say('faults are resumed')
    this.faults = this.drawn
  }

  /** Ends the faults and all repeated actions for good. */
  endFaultPhase(): void {
    if (this.hasFaults) this.suspendFaults()
    this.#endMs = this.timeline.nowMs
  }
}
