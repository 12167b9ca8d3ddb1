/** The events that operations on units yield. `unit` is always the unit's name. */
import type { FleetSteps, FleetUnit, FleetUnitState, OneTimeUnitCommand } from '@cluster/fleet-api'
import type { TargetState } from '@cluster/scheduler'
import type { FleetSnapshot } from './cluster/cluster-snapshot.ts'
import type { PlacementDiagnosis } from './explain/why.ts'
import type { UnitSource } from './files/unit-source.ts'
import type { SubmissionError, SubmissionNotice } from './units/submission.ts'
import type { AwaitedUnit, WaitProgressEvent } from './wait/poll-units.ts'
import type { StartOutcome } from './wait/start-outcome.ts'

/** An operation in progress. It yields events, and returns whether it succeeded for every unit. */
export type OperationEvents<Event> = AsyncGenerator<Event, boolean>

type UnitEvent<Kind, Fields = unknown> = { readonly kind: Kind; readonly unit: string } & Readonly<Fields>

/** What `submitUnits` yields: each text that was sent or kept, and each problem. */
export type SubmitEvent =
  /** What a dry run would do with the stored unit file. `targetState` is absent if it would not be set. */
  | {
      readonly kind: 'planned'
      readonly unit: string
      readonly action: 'create' | 'replace' | 'keep'
      readonly targetState: TargetState | undefined
    }
  /** Reading the cluster failed; nothing was sent. */
  | { readonly kind: 'lookup-failed'; readonly units: readonly string[]; readonly error: unknown }
  | { readonly kind: 'notice'; readonly notice: SubmissionNotice }
  /** A unit is invalid or missing; nothing was sent. */
  | { readonly kind: 'rejected'; readonly error: SubmissionError }
  /** fleetd warned of something that the local check did not find. */
  | UnitEvent<'daemon-warning', { text: string }>
  | UnitEvent<'sent', { action: 'created' | 'replaced'; targetState: TargetState }>
  /** The unit file in the cluster was left unchanged. `targetState` is present if the target state was changed. */
  | UnitEvent<'kept', { before: FleetUnit; targetState?: TargetState | undefined }>
  /** A request failed or was aborted. The units in `done` were changed earlier; those in `remaining` were not sent. */
  | UnitEvent<
      'send-failed',
      { sending: 'text' | 'target-state'; error: unknown; done: readonly string[]; remaining: readonly string[] }
    >

/** fleet reports the unit in its target state. For a start, systemd's result is still to come. */
type ReachedEvent = UnitEvent<'reached', { currentState: string | undefined; machineId: string | undefined }>

/** The request was accepted, and no `reached` event follows: the unit is global, or the caller does not wait. */
type TriggeredEvent = UnitEvent<'triggered', { isGlobal: boolean; verb?: 'load' | 'start' }>

/** The result of a start on one machine. */
export type MachineStartResult = { readonly state: FleetUnitState; readonly outcome: StartOutcome }

/** What `activateUnits` yields: the progress and the result of each unit's load or start. */
export type StartEvent =
  | WaitProgressEvent
  | ReachedEvent
  | TriggeredEvent
  /**
   * The unit is already in the requested state. `launched`: `load` was asked for, and leaves a launched unit running.
   */
  | UnitEvent<'already', { state: 'launched' | 'running' | 'loaded'; machineIds: readonly string[] }>
  | UnitEvent<'order-refused', { order: OneTimeUnitCommand['kind']; message: string }>
  /** Another client stopped or destroyed the unit during the wait. */
  | UnitEvent<'withdrawn'>
  /** No machine can run the unit. For a global unit this does not count as a failure. */
  | UnitEvent<'unschedulable', { isGlobal: boolean; answer: PlacementDiagnosis; snapshot: FleetSnapshot }>
  /** Every machine that has the unit has a result, successful or not. */
  | UnitEvent<'start-finished', { results: readonly MachineStartResult[]; source: UnitSource }>
  /** The last event of a wait. The machines keep trying to start the units that timed out. */
  | { readonly kind: 'start-wait-ended'; readonly timedOut: readonly AwaitedUnit[] }
  | StepEvent

type StepRequestKind = 'update' | 'restart'

/** The events of a wait for the leader, which replaces or restarts instances one at a time. */
export type StepEvent =
  | UnitEvent<'step-waits', { wait: NonNullable<FleetSteps['groups'][number]['waitsFor']> }>
  /** The request has ended without effect: the unit was stopped, has lost its machine, or has got another text. */
  | UnitEvent<'request-dropped'>
  /** An instance has failed, so the leader leaves `skipped` alone, and the remaining machines of a global unit. */
  | {
      readonly kind: 'steps-halted'
      readonly request: StepRequestKind
      readonly failure: NonNullable<FleetSteps['requests'][number]['failure']>
      readonly isGlobal: boolean
      readonly skipped: readonly string[]
    }
  /** The wait is over, but the requests of these units stay in effect. */
  | { readonly kind: 'steps-pending'; readonly request: StepRequestKind; readonly units: readonly string[] }

/** What `restartUnits` yields: the events of a start, and those that only a restart has. */
export type RestartEvent =
  | StartEvent
  /** The unit is on no machine, so it is skipped. */
  | UnitEvent<'not-restartable', { stored: FleetUnit }>
  /** If this restart fails, the units in `remaining` are left alone. */
  | UnitEvent<'restart-begun', { stored: FleetUnit; remaining: readonly string[] }>
  /** The unit was loaded but not running, so it is started instead. */
  | UnitEvent<'starting-loaded'>
  | UnitEvent<'restart-requested'>
  | UnitEvent<'on-no-machine'>
  /** `wasRunning`: the unit is not global, and was stopped first. */
  | UnitEvent<'restart-finished', { wasRunning: boolean }>

/** What `stopUnits` yields: the progress and the result of each unit's stop. */
export type StopEvent =
  | WaitProgressEvent
  | ReachedEvent
  | TriggeredEvent
  /** The first event for each unit that is to be stopped. */
  | UnitEvent<'stop-begun', { stored: FleetUnit }>
  /** A stop was requested. `targetState` is absent if a one-time stop command is used and the target state stays. */
  | UnitEvent<'stop-requested', { targetState?: TargetState }>
  | UnitEvent<'already-stopped'>
  /** The unit is not loaded. */
  | UnitEvent<'stop-refused'>
  | UnitEvent<'request-failed', { error: unknown }>
  /** All requests are sent; the wait for these units begins. */
  | { readonly kind: 'stop-wait-begun'; readonly units: readonly string[]; readonly targetState: TargetState }
  /** These machines still run the unit. */
  | UnitEvent<'stop-failed', { states: readonly FleetUnitState[] }>
  /** Another client has given the unit this target state before it had stopped. */
  | UnitEvent<'stop-withdrawn', { targetState: string }>
  /** The unit's machine is down, so it is unknown whether the unit still runs. */
  | UnitEvent<'machine-lost', { machineId: string }>
  /** These sockets, timers or paths are launched and can start the unit again. */
  | UnitEvent<'has-triggers', { triggers: readonly string[] }>
  /** The last event: the wait for the units to stop has ended. */
  | { readonly kind: 'stop-wait-ended'; readonly stopped: readonly string[]; readonly timedOut: readonly AwaitedUnit[] }
