/** Ends units with `AtMostOne=true` when their permits end, for managers that run units themselves. */
import type { Clock } from '@cluster/prelude'
import type { AtMostOne } from '@cluster/unit-file'
import type { FencingDeadline, UnitRuntime } from '../unit-manager.ts'

export type Fencer = {
  /** What the file of a unit says now; `undefined`: it needs no permit, or is gone. */
  readonly define: (name: string, rules: AtMostOne | undefined) => void
  readonly setDeadline: (name: string, deadline: FencingDeadline) => void
  /** Asked at every start of a unit: whether it may run. */
  readonly admit: (name: string) => boolean
  readonly stateOf: (name: string) => UnitRuntime['atMostOne']
}

export type FencerOptions = {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>
  readonly hasEnded: (name: string) => boolean
  readonly stop: (name: string) => void
  readonly kill: (name: string, rules: AtMostOne) => void
}

type FencedUnit = { rules: AtMostOne; stopAtMs: number; wasInterrupted: boolean; timer?: AbortController }

/** A stop has several commands, one after the other. */
const killEveryMs = 200

export function createFencer({ clock, hasEnded, stop, kill }: FencerOptions): Fencer {
  const units = new Map<string, FencedUnit>()

  async function enforce(
    name: string,
    unit: FencedUnit,
    { stopAtMs, killAtMs }: FencingDeadline,
    signal: AbortSignal,
  ): Promise<void> {
    await clock.sleep(stopAtMs - clock.monotonicMs(), signal)
    if (signal.aborted) return
    // A timer may fire a moment early.
    unit.stopAtMs = Number.NEGATIVE_INFINITY
    if (hasEnded(name)) return
    unit.wasInterrupted = true
    stop(name)
    await clock.sleep(killAtMs - clock.monotonicMs(), signal)
    while (!signal.aborted && !hasEnded(name)) {
      kill(name, unit.rules)
      await clock.sleep(killEveryMs, signal)
    }
  }

  return {
    define(name, rules) {
      const unit = units.get(name)
      if (rules === undefined) {
        unit?.timer?.abort()
        units.delete(name)
      } else if (unit === undefined)
        units.set(name, { rules, stopAtMs: Number.NEGATIVE_INFINITY, wasInterrupted: false })
      else unit.rules = rules
    },
    setDeadline(name, deadline) {
      const unit = units.get(name)
      if (unit === undefined) return
      unit.timer?.abort()
      unit.timer = new AbortController()
      unit.stopAtMs = deadline.stopAtMs
      void enforce(name, unit, deadline, unit.timer.signal)
    },
    admit(name) {
      const unit = units.get(name)
      if (unit === undefined) return true
      unit.wasInterrupted = clock.monotonicMs() >= unit.stopAtMs
      return !unit.wasInterrupted
    },
    stateOf(name) {
      const unit = units.get(name)
      return unit && { graceMs: unit.rules.graceMs, wasInterrupted: unit.wasInterrupted }
    },
  }
}
