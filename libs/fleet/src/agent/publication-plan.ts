/**
 * What must be written to the registry about this machine's units: everything that differs from what was published, and
 * everything that would soon expire. Pure. Source: docs/rules/fleet.md §7.
 */
import { encodeUnitState, type UnitState } from '../registry/codec.ts'

export type PublicationTask =
  | { readonly kind: 'put-state'; readonly unit: string; readonly state: UnitState }
  /** It is as it was said, and would soon expire. */
  | { readonly kind: 'refresh-state'; readonly unit: string; readonly state: UnitState }
  | { readonly kind: 'remove-state'; readonly unit: string }
  /** "I launched it", for the first time or after it was withdrawn. */
  | { readonly kind: 'start-heartbeat'; readonly unit: string }
  | { readonly kind: 'refresh-heartbeat'; readonly unit: string }
  /** It was stopped; what is published of it stays as it is for `stopDelayMs`. */
  | { readonly kind: 'note-stop'; readonly unit: string }
  | { readonly kind: 'stop-heartbeat'; readonly unit: string }

/** What was last said of a unit, and when. */
export type Published = {
  readonly state?: { readonly value: UnitState; readonly atMs: number } | undefined
  readonly heartbeatAtMs?: number | undefined
  /** When it was first seen stopped with its heartbeat still published. */
  readonly stoppedAtMs?: number | undefined
  /** When the changes that were published so far would be over at one a second. */
  readonly busyUntilMs?: number | undefined
}

/**
 * How long a unit that was stopped still counts as launched. The `restart` of fleet's own fleetctl asks for `loaded`,
 * waits until the unit is *launched* and asks for that again (trap 25): told of the stop at once it would wait for ever,
 * and the unit would stay stopped. fleet's agents hold back stops for the same time (trap 4).
 */
export const stopDelayMs = 1000

/** Of a unit that changes all the time one change a second is published, after some that are told at once. */
const changeEveryMs = 1000
const changesAtOnce = 5

/** When the next change of a unit's state may be published. */
export const nextChangeAtMs = ({ busyUntilMs = Number.NEGATIVE_INFINITY }: Published): number =>
  busyUntilMs - (changesAtOnce - 1) * changeEveryMs

/** What is remembered of a unit once a change of its state was published. */
export const afterChange = ({ busyUntilMs = Number.NEGATIVE_INFINITY }: Published, nowMs: number): number =>
  Math.max(busyUntilMs, nowMs) + changeEveryMs

export type PublicationInput = {
  /** Of every unit of which something is to be said. */
  readonly states: ReadonlyMap<string, UnitState>
  /** Units of which nothing new can be said yet: what was said stands. */
  readonly undecided: ReadonlySet<string>
  /** Units that were started and not stopped since. */
  readonly launched: ReadonlySet<string>
  readonly published: ReadonlyMap<string, Published>
  readonly nowMs: number
  /** What was said longer ago than this is said again. */
  readonly refreshMs: number
}

/** The tasks, by unit; those of one unit in order. */
export function planPublication(input: PublicationInput): ReadonlyMap<string, readonly PublicationTask[]> {
  const { states, undecided, launched, published, nowMs, refreshMs } = input
  const plan = new Map<string, readonly PublicationTask[]>()
  for (const unit of new Set([...published.keys(), ...states.keys(), ...launched])) {
    const tasks: PublicationTask[] = []
    const last = published.get(unit)
    const state = undecided.has(unit) ? last?.state?.value : states.get(unit)
    if (state !== undefined) {
      const isDue = last?.state === undefined || nowMs - last.state.atMs >= refreshMs
      const isNews = last?.state === undefined || !isSameState(last.state.value, state)
      if (isNews && (isDue || nextChangeAtMs(last) <= nowMs)) tasks.push({ kind: 'put-state', unit, state })
      else if (isDue) tasks.push({ kind: 'refresh-state', unit, state })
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
      else if (!isThere || nowMs - (stoppedAtMs ?? nowMs) >= stopDelayMs) tasks.push({ kind: 'stop-heartbeat', unit })
    }
    if (tasks.length > 0) plan.set(unit, tasks)
  }
  return plan
}

export const isSameState = (one: UnitState, other: UnitState): boolean =>
  encodeUnitState(one) === encodeUnitState(other)

/**
 * After how long something with this TTL is said again: late enough to spare the store, early enough to survive one
 * failure. Source: docs/rules/fleet.md §6.4 "heartbeat".
 */
export const refreshAfterMs = (ttlSeconds: number): number => (ttlSeconds > 10 ? ttlSeconds * 800 : ttlSeconds * 500)
