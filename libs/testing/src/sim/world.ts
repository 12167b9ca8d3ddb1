/** The state that all machines of a simulated cluster share: time, randomness, the network and the transcript. */
import { type Random, seededRandom } from '@cluster/prelude'
import { drawFaults, type Faults, noFaults } from './faults.ts'
import { Timeline } from './timeline.ts'
import { broken } from './violation.ts'

/** A run has two phases, in virtual time: faults, then recovery, in which the cluster must work again. */
export const faultPhaseMs = 20_000
export const recoveryMs = 10_000

export class World {
  readonly timeline = new Timeline()
  readonly random: Random
  /** A readable transcript, one line per event. */
  readonly transcript: string[] = []
  faults: Faults
  /** Directed links that drop every message. */
  readonly #cuts = new Set<string>()

  constructor(seed: number) {
    this.random = seededRandom(seed)
    this.faults = drawFaults(this.random)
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
    return items[Math.floor(this.random.next() * items.length)] ?? broken('the simulation is sound', 'an empty choice')
  }

  /** Repeats an action with this mean interval until the fault phase ends. */
  often(meanMs: number, run: () => void): void {
    if (meanMs === Number.POSITIVE_INFINITY) return
    this.timeline.after(meanMs * 2 * this.random.next(), () => {
      if (this.timeline.nowMs >= faultPhaseMs) return
      run()
      this.often(meanMs, run)
    })
  }

  /** Downtime is mostly short, so that a restarted process receives messages that were sent to its predecessor. */
  downMs(): number {
    return 3_000 * this.random.next() ** 3
  }

  /**
   * Brings a message to its end: never, once or twice, soon or late.
   *
   * @param arrive told whether it is the first copy
   * @returns false: it is lost
   */
  carry({ from, to }: { readonly from: string; readonly to: string }, arrive: (isFirst: boolean) => void): boolean {
    const { lost, repeated } = this.faults
    if (this.random.next() < lost || this.#cuts.has(`${from} ${to}`)) return false
    this.timeline.after(this.#delayMs(), () => arrive(true))
    if (this.random.next() >= repeated) return true
    // A duplicate may arrive seconds later, as after a reconnect or a replay.
    const lateMs = this.random.next() < 0.3 ? 3_000 * this.random.next() : 0
    this.timeline.after(this.#delayMs() + lateMs, () => arrive(false))
    return true
  }

  #delayMs(): number {
    const { delayMs } = this.faults
    const luck = this.random.next()
    const times = luck < 0.002 ? 100 : luck < 0.02 ? 10 : 1
    return delayMs * times * 2 * this.random.next()
  }

  /** Partitions one direction of a link, isolates a machine, or heals all partitions. */
  cut(machines: readonly string[]): void {
    const [from, to] = [this.pick(machines), this.pick(machines)]
    if (this.random.next() < 0.3) {
      this.say('the network is whole again')
      this.#cuts.clear()
    } else if (this.random.next() < 0.5) {
      this.say(`nothing gets from ${from} to ${to}`)
      this.#cuts.add(`${from} ${to}`)
    } else {
      this.cutOff(from, machines, this.random.next() * 5_000)
    }
  }

  cutOff(id: string, machines: readonly string[], durationMs: number): void {
    this.say(`${id} is cut off`)
    const pairs = machines.flatMap((other) => [`${id} ${other}`, `${other} ${id}`])
    this.#cutFor(id, pairs, durationMs)
  }

  /** Asymmetric partition: the machine receives messages, but its own are dropped. */
  mute(id: string, machines: readonly string[], durationMs: number): void {
    this.say(`nothing gets from ${id} to anybody`)
    const pairs = machines.map((other) => `${id} ${other}`)
    this.#cutFor(id, pairs, durationMs)
  }

  #cutFor(id: string, pairs: readonly string[], durationMs: number): void {
    for (const pair of pairs) this.#cuts.add(pair)
    this.timeline.after(durationMs, () => {
      this.say(`${id} is back in the network`)
      for (const pair of pairs) this.#cuts.delete(pair)
    })
  }

  endStorm(): void {
    this.say('the storm is over')
    this.faults = noFaults(this.faults)
    this.#cuts.clear()
  }
}
