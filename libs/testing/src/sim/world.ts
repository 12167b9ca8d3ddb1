/** What all machines of a simulated cluster share: time, chance, a network, and a transcript of what happened. */
import { type Random, seededRandom } from '@cluster/prelude'
import { broken } from './violation.ts'
import { Timeline } from './timeline.ts'
import { calm, drawWeather, type Weather } from './faults.ts'

/** In virtual time: first everything may happen, then nothing does and all must work again. */
export const stormMs = 20_000
export const recoveryMs = 10_000

export class World {
  readonly timeline = new Timeline()
  readonly random: Random
  /** What happened, one line each, for people. */
  readonly transcript: string[] = []
  weather: Weather
  /** Pairs that lose everything, in one direction. */
  readonly #cuts = new Set<string>()

  constructor(seed: number) {
    this.random = seededRandom(seed)
    this.weather = drawWeather(this.random)
  }

  say(text: string): void {
    this.transcript.push(`${(this.timeline.nowMs / 1000).toFixed(3)} ${text}`)
  }

  /** Writes a message down, without its data. */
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

  /** Again and again, about so often, as long as the storm lasts. */
  often(meanMs: number, run: () => void): void {
    if (meanMs === Number.POSITIVE_INFINITY) return
    this.timeline.after(meanMs * 2 * this.random.next(), () => {
      if (this.timeline.nowMs >= stormMs) return
      run()
      this.often(meanMs, run)
    })
  }

  /** Mostly short: a process that is back at once meets what was sent to the one before. */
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
    const { lost, repeated } = this.weather
    if (this.random.next() < lost || this.#cuts.has(`${from} ${to}`)) return false
    this.timeline.after(this.#delayMs(), () => arrive(true))
    if (this.random.next() >= repeated) return true
    // What comes twice may come after seconds: a broken connection was repaired, or somebody recorded it.
    const lateMs = this.random.next() < 0.3 ? 3_000 * this.random.next() : 0
    this.timeline.after(this.#delayMs() + lateMs, () => arrive(false))
    return true
  }

  #delayMs(): number {
    const { delayMs } = this.weather
    const luck = this.random.next()
    const times = luck < 0.002 ? 100 : luck < 0.02 ? 10 : 1
    return delayMs * times * 2 * this.random.next()
  }

  /** Cuts a link in one direction, or a machine off, or repairs everything. */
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

  /** It hears everybody, and nobody hears it. */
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
    this.weather = calm(this.weather)
    this.#cuts.clear()
  }
}
