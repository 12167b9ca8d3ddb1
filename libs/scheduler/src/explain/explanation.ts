/** The types that `explain` returns. */
import type { TargetState, UnitConstraints } from '../model.ts'
import type { ReachedLimit } from '../rules/max-per.ts'
import type { TaskReason } from '../rules/reason.ts'
import type { PlannerOptions } from '../rules/rule.ts'
import type { MachineVerdict, PlacementVerdict } from '../rules/verdict.ts'
import type { DecidingUnitFileLine, UnitTextLookup } from './rule-line.ts'

/** Where a unit is placed, or why it is not. */
export type PlacementStatus =
  /** There is no unit of this name. `similar` lists near matches. */
  | { readonly kind: 'unknown'; readonly similar: readonly string[] }
  /** The unit should not run: its target state is `inactive`, missing, or not a known value. */
  | { readonly kind: 'not-wanted'; readonly reason: 'inactive' | 'target-state-missing' | 'target-state-unknown' }
  /** A global unit, which runs on every machine that fits. */
  | { readonly kind: 'global'; readonly machines: readonly string[] }
  /** The unit has a machine. `isDrained`: that machine is drained, but the unit fits nowhere else or `isHeld`. */
  | {
      readonly kind: 'placed'
      readonly machine: string
      readonly isConfirmed: boolean
      readonly isDrained?: boolean | undefined
      readonly isHeld?: true | undefined
      /** The machine has lost a label that the unit requires, and no other machine fits. */
      readonly lacksLabel?: true | undefined
    }
  /** The next plan schedules the unit on `machine`. `from` is its current machine, and `reason` the task's reason. */
  | {
      readonly kind: 'about-to-move'
      readonly machine: string
      readonly from?: string | undefined
      readonly reason?: TaskReason | undefined
    }
  /**
   * No machine can run the unit. `from`: the machine that the next plan takes it off. `lost`: the lost machine that it
   * stays assigned to.
   */
  | {
      readonly kind: 'waiting'
      readonly from?: string | undefined
      readonly reason?: TaskReason | undefined
      readonly lost?: string | undefined
    }

/** The state of a unit that is named in `MachineOf=`. */
export type MachineOfPeerState =
  | { readonly peer: string; readonly kind: 'missing' | 'waiting' | 'inactive' | 'global' }
  | { readonly peer: string; readonly kind: 'placed'; readonly machine: string }

/** Whether one machine can run the unit (its verdict), with the line of the unit file that decides this. */
export type MachineExplanation = MachineVerdict & {
  /** Absent if no line causes the verdict (`fits`, `cordoned`, `machine-gone`), or if the text was not given. */
  readonly line?: DecidingUnitFileLine | undefined
  /** With `allRules`: the other rules that keep the unit off this machine. Absent if there are none. */
  readonly otherFailures?: readonly PlacementVerdict[] | undefined
}

/** Options of `explain`. Policy and rules are for planning a cluster state; a planner has its own. */
export type ExplainOptions<UnitData = unknown, MachineData = unknown> = PlannerOptions<UnitData, MachineData> & {
  /** Returns the texts of unit files, so that verdicts in `machines` and `lines` can cite their line. */
  readonly textOf?: UnitTextLookup | undefined
  /** Also evaluates the rules after the first one that fails, for `otherFailures`. Default false. */
  readonly allRules?: boolean | undefined
  /** The IDs of machines that are cordoned or absent only for a planned reboot. It changes the wording, not the plan. */
  readonly rebooting?: readonly string[] | undefined
}

/** The explanation of one unit's placement: as data in the fields, and as text in `summary` and `lines`. */
export type Explanation = {
  readonly unit: string
  readonly targetState?: TargetState | undefined
  readonly situation: PlacementStatus
  /** The verdict for each machine after the plan is done, in ID order. */
  readonly machines: readonly MachineExplanation[]
  readonly home?: UnitConstraints['home']
  /** The machines that run the unit although they have too little of a resource that it needs. Absent if none. */
  readonly overcommitted?: readonly { readonly machine: string; readonly resource: string; readonly missing: number }[]
  /** For a placed unit that spreads by a key of the metadata: how many instances of its group each value has. */
  readonly spread?: { readonly key: string; readonly instances: readonly (readonly [value: string, count: number])[] }
  /** The limits of `MaxPer=` that the unit exceeds where it runs, after a change of a label or a limit. Absent if none. */
  readonly exceededLimits?: readonly ReachedLimit[]
  /** For a waiting unit: the waiting units that come first, by priority or as they were given. Absent if there are none. */
  readonly queue?: { readonly priority: number; readonly ahead: number; readonly first: string }
  readonly peers: readonly MachineOfPeerState[]
  /** A `MachineOf=` cycle that the unit is part of or waits for. */
  readonly cycle?: readonly string[] | undefined
  /** Text for people: the unit's situation, then the peers that it waits for, one line each. */
  readonly summary: readonly string[]
  /** Like `summary`, with one line per machine after the first line. */
  readonly lines: readonly string[]
}
