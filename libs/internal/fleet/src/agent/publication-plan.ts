/**
 * Plans the publisher's writes: every state or heartbeat that has changed or will soon expire. Pure. Source:
 * docs/rules/fleet.md §7.
 */
import { unitStatusOf } from '@cluster/fleet-api'
import { encodeUnitState, type UnitState } from '../registry/codec.ts'

export type StatePublishTask =
  | { readonly kind: 'put-state'; readonly unit: string; readonly state: UnitState }
  /** Renews the TTL of an unchanged state. */
  | { readonly kind: 'refresh-state'; readonly unit: string; readonly state: UnitState }
  | { readonly kind: 'remove-state'; readonly unit: string }
  /** Creates the `job-state` key, which says that this machine has launched the unit. */
  | { readonly kind: 'start-heartbeat'; readonly unit: string }
  | { readonly kind: 'refresh-heartbeat'; readonly unit: string }
  /** Remembers when the unit stopped; writes nothing. Its `job-state` key is deleted `stopReportDelayMs` later. */
  | { readonly kind: 'note-stop'; readonly unit: string }
  | { readonly kind: 'stop-heartbeat'; readonly unit: string }

/** What the publisher last wrote for a unit, and when. */
export type LastPublishedState = {
  readonly state?: { readonly value: UnitState; readonly atMs: number } | undefined
  readonly heartbeatAtMs?: number | undefined
  /** When the publisher first saw the unit stopped while its heartbeat was still published. */
  readonly stoppedAtMs?: number | undefined
  /** Rate limiter state: each published change of the unit moves this time one second further ahead. */
  readonly busyUntilMs?: number | undefined
}

/**
 * How long a stopped unit is still reported as launched. `restart` in fleet's own fleetctl sets `loaded`, waits until
 * the unit is *launched*, and then sets `launched`. If it saw the stop at once, it would wait for ever. The original
 * agent delays stops by the same time. Source: docs/rules/fleet.md traps 4 and 25.
 */
export const stopReportDelayMs = 1000

/** Rate limit for a flapping unit: one change per second, with a burst of `changesAtOnce`. */
const changeEveryMs = 1000
const changesAtOnce = 5

/** When the next change of a unit's state may be published. */
export const nextAllowedChangeAtMs = ({ busyUntilMs = Number.NEGATIVE_INFINITY }: LastPublishedState): number =>
  busyUntilMs - (changesAtOnce - 1) * changeEveryMs

/** Charges one published state change to the unit's rate limiter, and returns the new `busyUntilMs`. */
export const rateLimitAfterChange = ({ busyUntilMs }: LastPublishedState, nowMs: number): number =>
  Math.max(busyUntilMs ?? nowMs, nowMs) + changeEveryMs

export type StatePublishInput = {
  /** The state to publish for each unit. */
  readonly states: ReadonlyMap<string, UnitState>
  /** Units whose new state is not ready yet. Their published state is kept. */
  readonly undecided: ReadonlySet<string>
  /** Units that were started and not stopped since. */
  readonly launched: ReadonlySet<string>
  readonly published: ReadonlyMap<string, LastPublishedState>
  readonly nowMs: number
  /** Keys older than this are refreshed. */
  readonly refreshMs: number
}

/** Returns the writes for each unit, in order. */
export function planStatePublishing(input: StatePublishInput): ReadonlyMap<string, readonly StatePublishTask[]> {
  const { states, undecided, launched, published, nowMs, refreshMs } = input
  const plan = new Map<string, readonly StatePublishTask[]>()
  for (const unit of new Set([...published.keys(), ...states.keys(), ...launched])) {
    const tasks: StatePublishTask[] = []
    const last = published.get(unit)
    const state = undecided.has(unit) ? withoutPassingCheck(last?.state?.value) : states.get(unit)
    if (state !== undefined) {
      const isDue = last?.state === undefined || nowMs - last.state.atMs >= refreshMs
      const isNews = last?.state === undefined || !isSameState(last.state.value, state)
      if (isNews && (isDue || nextAllowedChangeAtMs(last) <= nowMs || stopsServing(last.state?.value, state))) {
        tasks.push({ kind: 'put-state', unit, state })
      } else if (isDue) tasks.push({ kind: 'refresh-state', unit, state })
    } else if (last?.state !== undefined) {
      tasks.push({ kind: 'remove-state', unit })
    }
    if (launched.has(unit)) {
      if (last?.heartbeatAtMs === undefined) tasks.push({ kind: 'start-heartbeat', unit })
      else if (last.stoppedAtMs !== undefined || nowMs - last.heartbeatAtMs >= refreshMs) {
        tasks.push({ kind: 'refresh-heartbeat', unit })
      }
    } else if (last?.heartbeatAtMs !== undefined) {
      const { stoppedAtMs } = last
      const isThere = state !== undefined
      if (isThere && stoppedAtMs === undefined) tasks.push({ kind: 'note-stop', unit })
      else if (!isThere || nowMs - (stoppedAtMs ?? nowMs) >= stopReportDelayMs)
        tasks.push({ kind: 'stop-heartbeat', unit })
    }
    if (tasks.length > 0) plan.set(unit, tasks)
  }
  return plan
}

/** The new state of a unit that has died waits for its log. Its readiness must not. */
const withoutPassingCheck = (state: UnitState | undefined): UnitState | undefined =>
  state?.report?.health?.status === 'passing'
    ? { ...state, report: { ...state.report, health: { status: 'starting' } } }
    : state

/** Clients must learn this before the drain is over, so the rate limit does not delay it. The way back is limited. */
const stopsServing = (before: UnitState | undefined, after: UnitState): boolean =>
  before?.report?.ports !== undefined &&
  unitStatusOf({ state: before }).isServing &&
  !unitStatusOf({ state: after }).isServing

export const isSameState = (one: UnitState, other: UnitState): boolean =>
  encodeUnitState(one) === encodeUnitState(other)

/**
 * When to refresh a key with this TTL: late enough to spare the store, early enough to survive one failed write.
 * Source: docs/rules/fleet.md §6.4 "heartbeat".
 */
export const ttlRefreshAfterMs = (ttlSeconds: number): number => (ttlSeconds > 10 ? ttlSeconds * 800 : ttlSeconds * 500)
