/** The input and the result of a prediction. */
import type { WhatIfResult } from '@cluster/fleet-api'
import type { ClusterChange } from '@cluster/scheduler'
import type { PlacementReasonGroup } from '../explain/machine-reasons.ts'
import type { UnitSource } from '../files/unit-source.ts'

/** Hypothetical changes to a cluster, with machines by full ID. `planWhatIf` builds them from a question. */
export type WhatIfScenario = {
  /** New, changed and removed units; new and changed machines. */
  readonly changes?: readonly ClusterChange[]
  readonly lost?: readonly string[]
  /** Global units, and units that fit nowhere else, stay on these machines. */
  readonly drained?: readonly string[]
  /** Instances that are unavailable already do not count against a budget. */
  readonly isForced?: boolean | undefined
  /** Texts of new or edited units, by name, so that reasons can cite their lines. */
  readonly sources?: ReadonlyMap<string, UnitSource> | undefined
  /** Explain at most this many units, because each explanation checks every machine. The rest are only named. Default 200. */
  readonly explainedMax?: number | undefined
}

/** A unit that would get another machine, or its first. */
export type PredictedMove = WhatIfResult['moves'][number]

/** A move that would not happen for now, with the reason in `by`. */
export type HeldMove = WhatIfResult['held'][number]

/** A consequence other than the move of a unit. */
export type PredictedEffect = WhatIfResult['effects'][number]

/** A unit that no machine could run, with the reasons. One that `stays` keeps running where it is. */
export type UnplacedUnit = Omit<WhatIfResult['unplaced'][number], 'summary'> & {
  /** Reasons that concern no single machine, one line each: its home, a missing `MachineOf=` peer, or a cycle. */
  readonly lines: readonly string[]
  readonly reasons: readonly PlacementReasonGroup[]
}

/** The number of machines and scheduled units, before or after a change. */
export type ClusterLoadSummary = {
  readonly machines: number
  readonly units: number
  /** The machine with the most units; absent if there is no machine. */
  readonly busiest?: { readonly machine: string; readonly units: number } | undefined
}

/** What the cluster would do after a change: the reply of `POST what-if`, with all reasons and the loads. */
export type Prediction = Omit<WhatIfResult, 'unplaced'> & {
  /** Units that are scheduled now, or are new, and would be unschedulable. */
  readonly unplaced: readonly UnplacedUnit[]
  /** New or edited global units, with the machines they would run on. */
  readonly globals: readonly { readonly unit: string; readonly machines: readonly string[] }[]
  /** Machines whose number of units changes, by ID. `null`: the machine is not in the cluster at that time. */
  readonly loads: readonly { readonly machine: string; readonly before: number | null; readonly after: number | null }[]
  readonly before: ClusterLoadSummary
  readonly after: ClusterLoadSummary
}
