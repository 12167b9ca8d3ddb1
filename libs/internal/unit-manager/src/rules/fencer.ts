/** Stops and then kills `AtMostOne=true` units at their fencing deadline. For unit managers that do not use systemd. */
import type { Clock } from '@cluster/prelude'
import type { AtMostOneSettings } from '@cluster/unit-file/internal'
import type { FencingDeadline, UnitRuntimeState } from '../unit-manager.ts'

export type Fencer = ReturnType<typeof createFencer>

export type FencerOptions = {
  readonly clock: Pick<Clock, 'monotonicMs' | 'sleep'>
  readonly hasEnded: (name: string) => boolean
  readonly stop: (name: string) => void
  readonly kill: (name: string, rules: AtMostOneSettings) => void
}

type FencedUnit = { rules: AtMostOneSettings; stopAtMs: number; wasInterrupted: boolean; timer?: AbortController }

/** The kill is repeated, because a stopping unit may spawn further `ExecStop=` and `ExecStopPost=` commands. */
const killEveryMs = 200

export function createFencer({ clock, hasEnded, stop, kill }: FencerOptions) {
  const units = new Map<string, FencedUnit>()

  async function enforce(name: string, unit: FencedUnit, deadline: FencingDeadline, signal: AbortSignal) {
    const { stopAtMs, killAtMs } = deadline
    await clock.sleep(stopAtMs - clock.monotonicMs(), signal)
    if (signal.aborted) return
    // The timer may fire slightly early, so mark the deadline as passed explicitly.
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
    /** Sets the unit's `AtMostOne=` settings. Pass `undefined` if it has none or was unloaded. */
    define(name: string, rules: AtMostOneSettings | undefined): void {
      const unit = units.get(name)
      if (rules === undefined) {
        unit?.timer?.abort()
        units.delete(name)
      } else if (unit === undefined)
        units.set(name, { rules, stopAtMs: Number.NEGATIVE_INFINITY, wasInterrupted: false })
      else unit.rules = rules
    },
    setDeadline(name: string, deadline: FencingDeadline): void {
      const unit = units.get(name)
      if (unit === undefined) return
      unit.timer?.abort()
      unit.timer = new AbortController()
      unit.stopAtMs = deadline.stopAtMs
      void enforce(name, unit, deadline, unit.timer.signal)
    },
    /** Whether a unit may start: false if it has `AtMostOne=true` and its fencing deadline has passed or is not set. */
    admit(name: string): boolean {
      const unit = units.get(name)
      if (unit === undefined) return true
      unit.wasInterrupted = clock.monotonicMs() >= unit.stopAtMs
      return !unit.wasInterrupted
    },
    stateOf(name: string): UnitRuntimeState['atMostOne'] {
      const unit = units.get(name)
      return unit && { graceMs: unit.rules.graceMs, wasInterrupted: unit.wasInterrupted }
    },
  }
}
