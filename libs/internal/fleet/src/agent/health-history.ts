/** Decides the health of one run of a unit from the results of its probes, and what of it is worth a write. Pure. */
import type { AgentUnitReport } from '@cluster/fleet-api'
import { backoffMs } from '@cluster/prelude'

export type UnitHealth = NonNullable<AgentUnitReport['health']>

/** What the agent remembers about the probes of one run. Times are monotonic. */
export type HealthHistory = {
  /** The value to publish. It is the same object until it changes. */
  readonly health: UnitHealth
  readonly sinceMs: number
  /** Failed probes in a row. */
  readonly failures: number
  /** The text of the last failure, and how many probes in a row have had it. */
  readonly last?: { readonly text: string; readonly count: number } | undefined
  /** How often the published text has changed within this status, and when it last did. */
  readonly textChanges: number
  readonly textAtMs: number
}

/** This many failures in a row end readiness. As many equal texts in a row may replace the published text. */
const failuresInARow = 3
/** The pause before a new text is published. The first one spares the write for a unit that listens within a second. */
const textPause = { initialMs: 1000, maxMs: 600_000 }

/** The history of a run whose health is known to be `health`. */
export const beginHealthHistory = (health: UnitHealth, nowMs: number): HealthHistory => ({
  health,
  sinceMs: nowMs,
  failures: 0,
  textChanges: 0,
  textAtMs: nowMs,
})

export type ProbeResult = {
  /** `undefined` if the probe passed. */
  readonly failure: string | undefined
  readonly nowMs: number
  /** A run that has not passed within this time is `failing`. */
  readonly readyTimeoutMs: number
}

/** The history after one more probe. A failure text that keeps changing is published only once. */
export function nextHealthHistory(before: HealthHistory, result: ProbeResult): HealthHistory {
  const { failure, nowMs, readyTimeoutMs } = result
  const { status, text } = before.health
  if (failure === undefined) {
    return beginHealthHistory(status === 'passing' ? before.health : { status: 'passing' }, nowMs)
  }
  const last = { text: failure, count: before.last?.text === failure ? before.last.count + 1 : 1 }
  const after = { ...before, failures: before.failures + 1, last }
  const beginsToFail =
    status === 'passing'
      ? after.failures >= failuresInARow
      : status === 'starting' && nowMs - before.sinceMs >= readyTimeoutMs
  if (beginsToFail) return beginHealthHistory({ status: 'failing', text: failure }, nowMs)
  const isNews = status !== 'passing' && (text === undefined || (text !== failure && last.count >= failuresInARow))
  if (!isNews || nowMs < before.textAtMs + backoffMs(textPause, before.textChanges)) return after
  return { ...after, health: { status, text: failure }, textChanges: before.textChanges + 1, textAtMs: nowMs }
}
