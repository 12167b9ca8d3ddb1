/** A step makes one member of a group unavailable on purpose, and lasts until that member has passed. */
import { parseFleetName } from '@cluster/unit-file'

/** One step. The leader stores it before it acts, so the next leader can finish it. */
export type Step = {
  readonly kind: 'update' | 'move' | 'restart'
  readonly unit: string
  /** The machine of a global unit's member, and the machine that a moving unit leaves. */
  readonly machine?: string | undefined
  /** `move`: the machine that the operator has named. */
  readonly to?: string | undefined
  /** `move`: further machines that the unit must not go to, because it has failed there. */
  readonly avoid?: readonly string[] | undefined
  /** For events and progress: `revision 8`, `drain of m2`, `Recover=move: not ready for 120 s`. */
  readonly cause: string
}

/** The stored state of a group: its steps, and why its next step has to wait. Absent if there is nothing to store. */
export type GroupSteps = {
  readonly steps: readonly Step[]
  /** One sentence: "web@3 is not ready, and MaxUnavailable=1". */
  readonly waitsFor?: string | undefined
  /** The instances above the group's count. The scheduler does not count them for `Spread=`. */
  readonly spares?: readonly string[] | undefined
}

/** An operator's request for a step. */
export type StepRequest = {
  readonly kind: 'move' | 'restart'
  /** `move`: the machine that the unit is on. `restart`: the machine of a global unit's member. */
  readonly machine?: string | undefined
  readonly to?: string | undefined
  /** `--force`: members that are unavailable already do not count against the budget. */
  readonly isForced?: true | undefined
  /** `move --leave-data`: the step may take a sticky unit from its home to `to`. */
  readonly leavesData?: true | undefined
}

/** The name of a unit's group: its template, or the unit itself. */
export const groupOf = (unit: string): string => parseFleetName(unit)?.template || unit
