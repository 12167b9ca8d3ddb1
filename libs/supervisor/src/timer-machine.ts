/**
 * When does a timer elapse next? Computed from monotonic milliseconds since boot, with the rules of systemd.timer(5)
 * for monotonic triggers. Pure.
 */
import type { TimerRules, TimerTrigger } from '@cluster/unit-manager'

/** The reference times of the `On…Sec=` triggers, in milliseconds since boot; undefined if the event never happened. */
export type TimerBaseTimes = {
  readonly activeMs: number
  readonly startupMs: number
  readonly lastTriggerMs: number | undefined
  readonly unitActiveMs: number | undefined
  readonly unitInactiveMs: number | undefined
}

/** The earliest time at which a trigger elapses, possibly in the past; undefined if none will. */
export function nextElapse({ triggers }: Pick<TimerRules, 'triggers'>, moments: TimerBaseTimes): number | undefined {
  let next: number | undefined
  for (const trigger of triggers) {
    const at = elapseOf(trigger, moments)
    if (at !== undefined && (next === undefined || at < next)) next = at
  }
  return next
}

function elapseOf({ base, afterMs }: TimerTrigger, moments: TimerBaseTimes): number | undefined {
  const { lastTriggerMs } = moments
  switch (base) {
    case 'active':
      return once(moments.activeMs + afterMs, lastTriggerMs)
    case 'boot':
      return once(afterMs, lastTriggerMs)
    case 'startup':
      return once(moments.startupMs + afterMs, lastTriggerMs)
    case 'unit-active': {
      // A short-lived unit may never have been observed as active, so the last trigger time counts too.
      const from = latest(moments.unitActiveMs, lastTriggerMs)
      return from === undefined ? undefined : from + afterMs
    }
    case 'unit-inactive': {
      const from = latest(moments.unitInactiveMs, lastTriggerMs)
      return from === undefined ? undefined : from + afterMs
    }
    default:
      return base satisfies never
  }
}

/** `OnActiveSec=`, `OnBootSec=` and `OnStartupSec=` elapse only once. */
const once = (at: number, lastTriggerMs: number | undefined): number | undefined =>
  lastTriggerMs !== undefined && at <= lastTriggerMs ? undefined : at

const latest = (one: number | undefined, other: number | undefined): number | undefined =>
  one === undefined ? other : other === undefined ? one : Math.max(one, other)
