/**
 * When does a timer elapse next? Computed from monotonic milliseconds since boot, with the rules of systemd.timer(5)
 * for monotonic triggers. Pure.
 */
import type { TimerSettings, TimerTrigger } from './definition.ts'

/** The reference times of the `On…Sec=` triggers, in milliseconds since boot; undefined if the event never happened. */
export type TimerBaseTimes = {
  readonly activeMs: number
  readonly startupMs: number
  readonly lastTriggerMs: number | undefined
  readonly unitActiveMs: number | undefined
  readonly unitInactiveMs: number | undefined
}

/** The earliest time at which a trigger elapses, possibly in the past; undefined if none will. */
export function nextElapse({ triggers }: Pick<TimerSettings, 'triggers'>, moments: TimerBaseTimes): number | undefined {
  const times = triggers.flatMap((trigger) => elapseOf(trigger, moments) ?? [])
  return times.length === 0 ? undefined : Math.min(...times)
}

function elapseOf({ base, afterMs }: TimerTrigger, moments: TimerBaseTimes): number | undefined {
  const { lastTriggerMs = Number.NEGATIVE_INFINITY } = moments
  if (base === 'unit-active' || base === 'unit-inactive') {
    const unitMs = base === 'unit-active' ? moments.unitActiveMs : moments.unitInactiveMs
    // A short-lived unit may never have been observed as active, so the last trigger time counts too.
    const from = Math.max(unitMs ?? lastTriggerMs, lastTriggerMs)
    return from === Number.NEGATIVE_INFINITY ? undefined : from + afterMs
  }
  // `OnActiveSec=`, `OnBootSec=` and `OnStartupSec=` elapse only once.
  const at = { active: moments.activeMs, boot: 0, startup: moments.startupMs }[base] + afterMs
  return at <= lastTriggerMs ? undefined : at
}
