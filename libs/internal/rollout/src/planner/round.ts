/** One round of the leader: what all planning functions share, and the writes that they return. */
import type { TargetState } from '@cluster/scheduler'
import type { Application } from '../application.ts'
import type { GroupSteps, Step, StepRequest } from '../steps.ts'
import type { InstanceTimer } from './instance-timer.ts'
import type { Observation, UnitText } from './observation.ts'

/** Replaces a value, or deletes it for `undefined`. */
type Swap<Value> = { readonly before: Value; readonly after: Value | undefined }

/**
 * A change of the store. Each is conditional on `before`. The caller makes the writes of a plan in order, and stops at the
 * first conflict; the store is consistent after any of them.
 */
export type Write =
  | ({ readonly kind: 'application'; readonly name: string } & Swap<Application>)
  | ({ readonly kind: 'steps'; readonly group: string } & Swap<GroupSteps | undefined>)
  | ({ readonly kind: 'request'; readonly unit: string } & Swap<StepRequest>)
  | { readonly kind: 'owner'; readonly unit: string; readonly before: string | undefined; readonly after: string }
  | { readonly kind: 'create'; readonly unit: string; readonly text: UnitText; readonly targetState: TargetState }
  /** `skipsRun`: the agent loads the text of this oneshot, and does not run it. */
  | {
      readonly kind: 'text'
      readonly unit: string
      readonly before: string
      readonly after: UnitText
      readonly skipsRun?: boolean | undefined
    }
  | {
      readonly kind: 'machine-text'
      readonly unit: string
      readonly machine: string
      readonly before: string | undefined
      readonly after: UnitText | undefined
    }
  | {
      readonly kind: 'target-state'
      readonly unit: string
      readonly before: string | undefined
      readonly after: TargetState
    }
  | { readonly kind: 'restart'; readonly unit: string; readonly machine: string; readonly order: string }
  /** Deletes the record of the unit's end, so that it runs on its new machine. */
  | { readonly kind: 'forget-end'; readonly unit: string }
  /** Deletes the unit and its owner. `before` is its hash; `undefined` if only other keys of it are left. */
  | { readonly kind: 'destroy'; readonly unit: string; readonly before: string | undefined }

/** A write that concerns one unit. */
export type UnitWrite = Extract<Write, { readonly unit: string }>

/** The leader's timers, by group and instance. The planner updates them. Begin with an empty map after an outage. */
export type Timers = Map<string, ReadonlyMap<string, InstanceTimer>>

/** The input of one planning round: a view of the cluster, the time, and the timers that outlive the round. */
export type Round = {
  readonly cluster: Observation
  readonly timers: Timers
  /** Monotonic time, for deadlines. */
  readonly nowMs: number
  /** Milliseconds since 1970, for the times that are stored. */
  readonly wallMs: number
  /** The steps of the groups that were planned from this view already. The planner adds to it. */
  readonly plannedSteps: Map<string, readonly Step[]>
}

/** What to do now, and the monotonic time at which to plan again if nothing changes (`Infinity`: never). */
export type Decision = { readonly writes: readonly Write[]; readonly wakeAtMs: number }

/** The earliest of the times that lie ahead. */
export const earliestAfter = (nowMs: number, times: readonly number[]): number =>
  times.reduce((first, atMs) => (atMs > nowMs ? Math.min(first, atMs) : first), Number.POSITIVE_INFINITY)

/** A decision that no passing of time changes. */
export const only = (writes: readonly Write[]): Decision => ({ writes, wakeAtMs: Number.POSITIVE_INFINITY })

/** The writes of all these decisions in order, and the earliest of their times. */
export const merge = ({ nowMs }: Round, decisions: readonly Decision[]): Decision => ({
  writes: decisions.flatMap(({ writes }) => writes),
  wakeAtMs: earliestAfter(
    nowMs,
    decisions.map(({ wakeAtMs }) => wakeAtMs),
  ),
})

/** A list in its stored form, which is absent if the list is empty. */
export const nonEmpty = <Item>(items: readonly Item[] | undefined) => (items?.length === 0 ? undefined : items)
