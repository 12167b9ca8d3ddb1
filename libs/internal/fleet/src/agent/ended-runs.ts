/**
 * A service that has exited by itself, successfully or not, does not run again when it moves to another machine. The
 * agent records this in the unit's `ended` key. An explicit start, or a reboot of the machine that ran it, runs it
 * again. Pure.
 */

import type { UnitFailureReason } from '@cluster/fleet-api'
import { describeUnit, hashProcessOptions, isMachineLacking } from '@cluster/unit-file/internal'
import { classifyActiveState, type UnitRuntimeState } from '@cluster/unit-manager'
import { match, P } from 'ts-pattern'
import type { RegistryUnit } from '../registry/cluster-view.ts'
import type { UnitCompletionRecord } from '../registry/codec.ts'

export type MachineAndBootId = {
  readonly machine: string
  readonly bootId: string
  readonly hostId?: string | undefined
}

/**
 * Placeholder boot ID for a unit that has moved since it completed, so that no reboot runs it again. The record keeps the
 * ID of the machine that ran the unit, so that its revocation can find the record.
 */
const ranElsewhere = ''

/** Whether the agent must not start a launched unit, because the unit has already run to its end. */
export const hasRunToCompletion = (unit: RegistryUnit | undefined, here: MachineAndBootId): boolean =>
  unit?.ended !== undefined && unit.targetState === 'launched' && !isFromEarlierBoot(unit.ended, here)

const isFromEarlierBoot = ({ machine, hostId, bootId }: UnitCompletionRecord, here: MachineAndBootId): boolean =>
  machine === here.machine && hostId === here.hostId && bootId !== here.bootId && bootId !== ranElsewhere

export type CompletionRecordInput = {
  readonly unit: RegistryUnit
  readonly runtime: UnitRuntimeState
  /** Started on this machine, and not stopped since. */
  readonly isLaunched: boolean
  /** The diagnosis, if the unit has a problem. */
  readonly reason: UnitFailureReason | undefined
  /** ID of the last start, stop or restart command that this machine has taken for the unit. */
  readonly order: string | undefined
  readonly here: MachineAndBootId
}

/** The value for the unit's `ended` key: `undefined` deletes the key, and `as-is` leaves it unchanged. */
export function nextCompletionRecord(input: CompletionRecordInput): UnitCompletionRecord | undefined | 'as-is' {
  const { unit, runtime, isLaunched, reason, order, here } = input
  if (unit.targetState !== 'launched' || !unit.name.endsWith('.service') || unit.requirements.global) return undefined
  if (!isLaunched || runtime.atMostOne?.wasInterrupted === true) return 'as-is'
  // The unit was to run again, and does so wherever a restore brings its data.
  if (reason?.kind === 'data-missing') return undefined
  const activity = classifyActiveState(runtime.activeState)
  // `hasRun` is false if the unit had ended before it moved here, or if systemd has forgotten its run.
  const hasRunProgram = hasRun(runtime) && !isMachineLacking(reason)
  return match({ activity, wasStopped: runtime.wasStopped === true, hasRun: hasRunProgram, before: unit.ended })
    .returnType<UnitCompletionRecord | undefined | 'as-is'>()
    .with({ activity: P.union('running', 'starting') }, () => undefined)
    .with({ activity: P.union('stopping', 'unknown') }, () => 'as-is')
    .with({ wasStopped: true }, () => undefined)
    .with({ hasRun: true }, () => ({ ...here, hash: hashProcessOptions(unit.options), reason, order }))
    .with({ before: { machine: here.machine, bootId: here.bootId } }, ({ before }) => before)
    .with({ before: P.nonNullable }, ({ before }) => ({ ...before, bootId: ranElsewhere }))
    .otherwise(() => 'as-is')
}

/**
 * The end that a rollback gives back to a oneshot, while this machine has still launched another text. The agent writes it,
 * and not the leader, because the agent may be about to record the end of the failed run.
 */
export function restoredCompletionRecord(
  unit: RegistryUnit | undefined,
  launchedHash: string | undefined,
  order: string | undefined,
  here: MachineAndBootId,
): UnitCompletionRecord | undefined {
  if (!unit?.skipsRun || unit.machine !== here.machine || unit.targetState !== 'launched') return undefined
  return (launchedHash ?? unit.hash) === unit.hash
    ? undefined
    : { ...here, hash: hashProcessOptions(unit.options), order }
}

/** With exit codes 200 to 243, systemd failed before it ran the program, so the unit may run again if it moves. */
const isBeforeTheProgram = ({ exit }: UnitRuntimeState): boolean =>
  exit?.kind === 'exited' && exit.status >= 200 && exit.status <= 243

/** Whether the last start actually ran the unit's program. */
const hasRun = (runtime: UnitRuntimeState): boolean =>
  runtime.invocationId !== undefined &&
  (runtime.job === undefined || ranJobs.has(runtime.job.result)) &&
  !isBeforeTheProgram(runtime)

/** Results of a start job that was executed, and not skipped, refused or canceled. */
const ranJobs: ReadonlySet<string> = new Set(['done', 'failed', 'timeout'])

/**
 * Whether a global oneshot has run with success on this machine. It is ready then, but it never moves, so it has no record.
 * @param isAdopted an earlier fleetd process has started it. systemd forgets a run that has succeeded, but not a failure.
 */
export const hasGlobalOneshotSucceeded = (
  unit: RegistryUnit | undefined,
  runtime: UnitRuntimeState,
  isAdopted: boolean,
): boolean =>
  unit?.requirements.global === true &&
  describeUnit(unit).isOneshot &&
  runtime.activeState === 'inactive' &&
  runtime.wasStopped !== true &&
  (hasRun(runtime) || (isAdopted && runtime.job === undefined))
