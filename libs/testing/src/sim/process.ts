/** The lifetime of a simulated process: its timers wait while it is paused, and do nothing once it has ended. */
import type { SimulationEnvironment } from './world.ts'

/** The simulated duration of one event loop turn. Without it, virtual time would not advance. */
const turnMs = 0.02

/** One simulated process. Schedule its work with `after`. */
export class Process {
  readonly #world: SimulationEnvironment
  #isAlive = true
  /** How often a timer or a message has made the process run. */
  turnCount = 0
  /** The callbacks that became due during a pause; undefined if the process is not paused. */
  #missed: (() => void)[] | undefined

  constructor(world: SimulationEnvironment) {
    this.#world = world
  }

  get isAlive(): boolean {
    return this.#isAlive
  }

  get isPaused(): boolean {
    return this.#missed !== undefined
  }

  /** Runs a callback now, or at the end of the pause. */
  run(callback: () => void): void {
    if (!this.#isAlive) return
    if (this.#missed === undefined) this.#turn(callback)
    else this.#missed.push(callback)
  }

  #turn(callback: () => void): void {
    this.turnCount += 1
    callback()
  }

  /** Returns a function that cancels the call. */
  readonly after = (ms: number, callback: () => void): (() => void) => {
    let isCancelled = false
    const fire = (): void => {
      if (isCancelled || !this.#isAlive) return
      if (this.#missed === undefined) this.#turn(callback)
      else this.#missed.push(fire)
    }
    this.#world.timeline.after(Math.max(ms, turnMs), fire)
    return () => {
      isCancelled = true
    }
  }

  pause(durationMs: number): void {
    const missed: (() => void)[] = []
    this.#missed = missed
    this.#world.timeline.after(durationMs, () => {
      this.#missed = undefined
      for (const callback of missed) this.run(callback)
    })
  }

  end(): void {
    this.#isAlive = false
  }
}
