/** A step makes one instance of a group unavailable on purpose, and lasts until that instance has passed. */
import { parseFleetName } from '@cluster/unit-file/internal'
import type { UpdateFailure } from './application.ts'
import type { StepCause } from './facts/cause.ts'
import type { StepWait } from './facts/wait.ts'

/** One step. The leader stores it before it acts, so the next leader can finish it. */
export type Step = {
  readonly kind: 'update' | 'move' | 'restart'
  readonly unit: string
  /** The instance's machine when the step was written; a moving unit leaves it. */
  readonly machine?: string | undefined
  /** `update`: the hash of the text that the instance gets. */
  readonly hash?: string | undefined
  /** `restart`: the ID of the order. */
  readonly order?: string | undefined
  /** Other units that go down with the instance. The step counts in their groups, too. */
  readonly interrupts?: readonly string[] | undefined
  /** `move`: the machine that the operator has named. */
  readonly to?: string | undefined
  /** `move`: further machines that the unit must not go to, because it has failed there. */
  readonly avoid?: readonly string[] | undefined
  readonly cause: StepCause
  /** When the step took a ready instance away, in milliseconds since the Unix epoch. Absent if it was not ready, or gets a revision. */
  readonly interruptedAtMs?: number | undefined
}

/** What `Recover=` has tried for one instance. */
export type Recovery = {
  /** The unit's name, followed by `/MACHINE` for a global unit. */
  readonly instance: string
  /** The text that has failed. A new text begins a new record. */
  readonly hash: string
  /** The pause before the next attempt doubles with each one. */
  readonly attempts: number
  /** The machine on which the last attempt has restarted it. */
  readonly restartedOn?: string | undefined
  /** The machines that it has been moved off within the last hour. `atMs`: milliseconds since 1970. */
  readonly failedOn: readonly { readonly machine: string; readonly atMs: number }[]
}

/** The stored state of a group: its steps, and why its next step has to wait. Absent if there is nothing to store. */
export type GroupSteps = {
  readonly steps: readonly Step[]
  readonly waitsFor?: StepWait | undefined
  /** The instances above the group's count. The scheduler does not count them for `Spread=`. */
  readonly spares?: readonly string[] | undefined
  /** Those of `spares` that stand in for an instance, or have done so, with their companions. The others are leaving. */
  readonly standIns?: readonly string[] | undefined
  /** When the newest of `spares` was created, in milliseconds since the Unix epoch. */
  readonly spareCreatedAtMs?: number | undefined
  readonly recoveries?: readonly Recovery[] | undefined
}

/** An operator's request for a step. */
export type StepRequest = {
  readonly kind: Step['kind']
  /** `move`: the machine that the unit is on. `restart`: one machine of a global unit; absent for all. */
  readonly machine?: string | undefined
  readonly to?: string | undefined
  /** `restart`: the ID of its order, which the leader adds. */
  readonly order?: string | undefined
  /** `update`: the hash of the new text. */
  readonly hash?: string | undefined
  /** `update`, `restart`: the failure in the group that has halted the request. It then causes no further step. */
  readonly failure?: UpdateFailure | undefined
  /** `--force`: instances that are unavailable already do not count against the budget. */
  readonly isForced?: true | undefined
  /** `move --leave-data`: the step may take a sticky unit from its home to `to`. */
  readonly leavesData?: true | undefined
  /** `move`: it is part of a rebalance. */
  readonly cause?: typeof rebalanceCause | undefined
  /** The unit whose move of the same rebalance must be over first. */
  readonly after?: string | undefined
}

/** The cause of the requests and steps of `fleetctl rebalance`. */
export const rebalanceCause = 'rebalance'

/** The name of a unit's group: its template, or the unit itself. */
export const groupOf = (unit: string): string => (unit.includes('@') && parseFleetName(unit)?.template) || unit
