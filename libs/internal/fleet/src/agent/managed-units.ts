/** Holds the state machine (`unit-fsm.ts`) of every unit that the agent knows, and summarises it for the publisher. */

import type { AgentUnitReport } from '@cluster/fleet-api'
import {
  initialManagedUnit,
  type ManagedUnit,
  nextUnitState,
  type StepFailure,
  type UnitEvent,
  type UnitReload,
  unitFileHashAtLaunch,
  unitFileHashOnDisk,
} from './unit-fsm.ts'

/** The states of all units of this machine, by unit name. */
export type ManagedUnits = ReturnType<typeof createManagedUnits>

/** @param takenOrders by unit, the ID of the last start, stop or restart command that an earlier fleetd carried out */
export function createManagedUnits(takenOrders: Readonly<Record<string, string>>) {
  const units = new Map<string, ManagedUnit>()
  const get = (unit: string): ManagedUnit => units.get(unit) ?? initialManagedUnit
  const dispatch = (unit: string, event: UnitEvent): ManagedUnit => {
    const state = nextUnitState(get(unit), event)
    if (isInitial(state)) units.delete(unit)
    else units.set(unit, state)
    return state
  }
  for (const [unit, order] of Object.entries(takenOrders)) dispatch(unit, { type: 'order-inherited', order })
  return {
    /** Returns `initialManagedUnit` for an unknown name. */
    get,
    /** Applies an event and returns the new state. */
    dispatch,
    /** A copy of all entries, so the caller may dispatch while it iterates. */
    entries: (): readonly (readonly [unit: string, state: ManagedUnit])[] => [...units],
  }
}

const isInitial = ({ lifecycle, activity, startJob, ...rest }: ManagedUnit): boolean =>
  lifecycle.kind === 'absent' &&
  activity.kind === 'idle' &&
  startJob.kind === 'none' &&
  Object.values(rest).every((value) => value === undefined)

/** Whether this machine has the unit, or has failed to load it. */
export const isLoadedOrLoadFailed = ({ lifecycle, failure }: ManagedUnit): boolean =>
  lifecycle.kind !== 'absent' || failure !== undefined

/** The part of a unit's state that the publisher needs. */
export type UnitSummary = {
  /** Hash of the unit file that the unit was launched with; `undefined` if it is not launched. */
  readonly launchedHash: string | undefined
  /** The invocation that was under way, or was the last one, when the unit's text changed. */
  readonly updatedInvocation?: string | undefined
  /** The reload that is under way or has failed. */
  readonly reload?: UnitReload | undefined
  readonly fetch?: AgentUnitReport['fetch']
  /** The IDs of the requests that the agent acknowledges for this job. */
  readonly quiesced?: readonly number[] | undefined
  /** The required unit whose stop has stopped this one. */
  readonly stoppedWith?: string | undefined
  /** It counts as launched only because another machine has reported its end. */
  readonly hasEndedElsewhere?: true | undefined
  /** Changes with every start that systemd accepts. */
  readonly startId: number | undefined
  /** Whether the last call to systemd for this unit has failed. */
  readonly hasStepFailed: boolean
  /** Hash of the unit file on disk, or of the one in the registry if the unit could not be loaded. */
  readonly hash: string | undefined
  /** ID of the last start, stop or restart command that the agent carried out or tried. */
  readonly order: string | undefined
  /** The systemd call that failed, or the start that the agent postpones, with the reason. */
  readonly problem: Pick<StepFailure, 'job' | 'reason' | 'hash'> | undefined
  /** Until then, a start that systemd refused is reported as pending: a missing dependency may be loaded shortly. */
  readonly pendingUntilMs: number | undefined
}

/** Units that one fleetctl command starts may reach a machine up to this long after each other. */
export const unitBatchArrivalWindowMs = 1000

/** Extracts what the publisher needs from a unit's state. @param registryHash hash of the registry's unit file */
export function summarizeUnit(unit: ManagedUnit, registryHash: string | undefined): UnitSummary {
  const { activity, startJob, failure, refusal, reload } = unit
  // A hold replaces only the failure of a start. Its end would not help a load or a stop.
  const hasOtherStepFailed = failure !== undefined && failure.step !== 'start' && failure.step !== 'restart'
  return {
    reload,
    hasEndedElsewhere: unit.hasEndedElsewhere,
    launchedHash: unitFileHashAtLaunch(unit),
    startId: startJob.kind === 'none' ? undefined : startJob.id,
    hasStepFailed: failure !== undefined || reload?.failure !== undefined,
    hash: unitFileHashOnDisk(unit) ?? registryHash,
    order: unit.takenOrder,
    // A start that the agent postpones is reported to clients as a systemd job that is still running.
    problem:
      activity.kind === 'held' && !hasOtherStepFailed
        ? { reason: activity.reason, job: { kind: 'start', result: 'running' } }
        : failure,
    pendingUntilMs:
      activity.kind === 'starting' ? Number.POSITIVE_INFINITY : refusal && refusal.sinceMs + unitBatchArrivalWindowMs,
  }
}
