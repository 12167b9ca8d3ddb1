/** The errors that the methods of `FleetOps` reject with, and which events they come from. */

import type { FleetRefusal, FleetUnitState, UnitFailureReason } from '@cluster/fleet-api'
import { ClusterError, type ClusterErrorOptions } from '@cluster/prelude'
import { renderUpdateFailure } from './applications/outcome-text.ts'
import type { DrainEvent } from './cluster/drain.ts'
import { conflictAnswer } from './context.ts'
import type { RestartEvent, StopEvent, SubmitEvent } from './events.ts'
import type { SubmissionError } from './units/submission.ts'
import { submissionErrorText } from './units/submission-text.ts'
import type { AwaitedUnit } from './wait/poll-units.ts'
import { deriveUnitFailureReason, primaryUnitState } from './wait/unit-status.ts'

/** The codes of `FleetOpsError`. */
export type FleetOpsErrorCode =
  /** The cluster has no such unit, template, application or machine. */
  | 'fleet-ops/not-found'
  /** The operation needs one unit, and the name stands for several. The hint lists them. */
  | 'fleet-ops/ambiguous-name'
  /** The unit's name or text is invalid; nothing was sent. */
  | 'fleet-ops/invalid-unit'
  /** The operation is not possible in the unit's current state. */
  | 'fleet-ops/refused'
  /** A large file has changed or cannot be read, or no majority of the members has taken it. Nothing was committed. */
  | 'fleet-ops/upload-failed'
  /** No machine can run the unit. It stays launched, and starts when a machine can. */
  | 'fleet-ops/unschedulable'
  /** The unit failed, or systemd skipped it because a condition is not met. */
  | 'fleet-ops/start-failed'
  /** The unit still runs, or its machine is down. */
  | 'fleet-ops/stop-failed'
  /** An update failed, and the last good revision runs again. */
  | 'fleet-ops/rolled-back'
  /** An update failed, and was not rolled back. */
  | 'fleet-ops/halted'
  /** A backup has failed. After `apply`, the application runs nevertheless. */
  | 'fleet-ops/backup-failed'
  /** A restore, or a move with data, has failed. */
  | 'fleet-ops/transfer-failed'
  /** Another client started, stopped or destroyed the unit, or replaced the update, during the wait. */
  | 'fleet-ops/withdrawn'
  /** The wait timed out. The request stays in effect. */
  | 'fleet-ops/timeout'

/** The cluster did not do what an operation asked for. */
export class FleetOpsError extends ClusterError<FleetOpsErrorCode> {
  override readonly name = 'FleetOpsError'
  /** The agent's reason, with the unit file's line and the last log lines. */
  readonly reason: UnitFailureReason | undefined
  readonly machineId: string | undefined
  /** Of `fleet-ops/refused`: fleetd's refusals, each with its kind and fields. Empty if it has sent only a message. */
  readonly refusals: readonly FleetRefusal[]

  constructor(
    code: FleetOpsErrorCode,
    message: string,
    {
      reason,
      machineId,
      refusals = [],
      ...options
    }: ClusterErrorOptions & {
      reason?: UnitFailureReason
      machineId?: string
      refusals?: readonly FleetRefusal[]
    } = {},
  ) {
    super(code, message, options)
    this.reason = reason
    this.machineId = machineId
    this.refusals = refusals
  }
}

/** The error for one or more refusals. Its hint is that of the first. */
export function refusedError(refusals: readonly FleetRefusal[]): FleetOpsError {
  const lines = refusals.map(({ text, reasons = [] }) => [text, ...reasons].join('\n  '))
  return new FleetOpsError('fleet-ops/refused', lines.join('\n'), { hint: refusals[0]?.hint, refusals })
}

/** Throws the error for a reply with status 409, and any other error as it is. */
export function throwRefused(error: unknown): never {
  const { message, refusals } = conflictAnswer(error)
  throw refusals === undefined ? new FleetOpsError('fleet-ops/refused', message) : refusedError(refusals)
}

export const notFoundError = (unit: string): FleetOpsError =>
  new FleetOpsError('fleet-ops/not-found', `the cluster has no unit ${unit}`, {
    hint: 'give its text to start or submit',
  })

export function submissionToOpsError(error: SubmissionError): FleetOpsError {
  if (error.kind === 'no-unit') return notFoundError(error.argument.name)
  if (error.kind === 'no-template') return notFoundError(error.template)
  const { message, more, hint = more.join('; ') } = submissionErrorText(error)
  const code = error.kind === 'no-application' ? 'fleet-ops/not-found' : 'fleet-ops/invalid-unit'
  return new FleetOpsError(code, message, hint === '' ? {} : { hint })
}

export function timeoutError({ name, status }: AwaitedUnit, verb: string): FleetOpsError {
  const state = primaryUnitState(status)
  if (state !== undefined) return stateError('fleet-ops/timeout', `${name} did not ${verb} in time`, state)
  return new FleetOpsError('fleet-ops/timeout', `${name} did not ${verb} in time: no machine has it`)
}

function stateError(code: FleetOpsErrorCode, what: string, state: FleetUnitState): FleetOpsError {
  const { machineId } = state
  const reason = deriveUnitFailureReason(state)
  const { text, line, hint, log = [] } = reason
  const details = [...(line === undefined ? [] : [line]), ...log].map((detail) => `\n  ${detail}`).join('')
  return new FleetOpsError(code, `${what} on ${machineId}: ${text}${details}`, { reason, machineId, hint })
}

const refused = (message: string, hint?: string) => new FleetOpsError('fleet-ops/refused', message, { hint })

/** The error for an event that reports a failure; `undefined` for any other event. */
export function failureEventToError(event: SubmitEvent | RestartEvent | StopEvent | DrainEvent): unknown {
  switch (event.kind) {
    case 'lookup-failed':
    case 'send-failed':
    case 'request-failed':
      return event.error
    case 'rejected':
      return submissionToOpsError(event.error)
    case 'notice': {
      const { notice } = event
      if (notice.kind !== 'in-use') return undefined
      return refused(`${notice.unit} is ${notice.targetState}, so submit cannot replace it`, 'replace it with start')
    }
    case 'order-refused':
      return refused(`cannot ${event.order} ${event.unit}: ${event.message}`)
    case 'not-restartable':
      return refused(`cannot restart ${event.unit}: it is on no machine`, 'start it')
    case 'stop-refused':
      return refused(`cannot stop ${event.unit}: it is not loaded`)
    case 'steps-halted':
      return new FleetOpsError('fleet-ops/start-failed', renderUpdateFailure(event.failure).join('\n  '))
    case 'steps-pending': {
      const message = `the ${event.request} of ${event.units.join(', ')} is not done yet`
      return new FleetOpsError('fleet-ops/timeout', message, { hint: 'the leader goes on with it' })
    }
    case 'request-dropped':
      return new FleetOpsError('fleet-ops/withdrawn', `${event.unit} was stopped or changed, or has lost its machine`)
    case 'withdrawn':
      return new FleetOpsError('fleet-ops/withdrawn', `another client stopped or destroyed ${event.unit}`)
    case 'unschedulable': {
      const { lines, remedies: [remedy] = [] } = event.answer
      return new FleetOpsError('fleet-ops/unschedulable', lines.join('\n  '), remedy && { hint: remedy.text })
    }
    case 'start-finished': {
      const failed = event.results.find(({ outcome }) => outcome.kind === 'failed' || outcome.kind === 'skipped')
      return failed && stateError('fleet-ops/start-failed', `${event.unit} did not start`, failed.state)
    }
    case 'stop-failed': {
      const [state] = event.states
      return state && stateError('fleet-ops/stop-failed', `${event.unit} did not stop`, state)
    }
    case 'stop-withdrawn':
      return new FleetOpsError('fleet-ops/withdrawn', `another client has ${event.targetState} ${event.unit} again`)
    case 'machine-lost': {
      const { unit, machineId } = event
      const hint = 'the unit stops if the machine returns'
      return new FleetOpsError('fleet-ops/stop-failed', `${machineId}, which has ${unit}, is down`, { machineId, hint })
    }
    case 'start-wait-ended':
    case 'stop-wait-ended': {
      const [late] = event.timedOut
      return late && timeoutError(late, event.kind === 'stop-wait-ended' ? 'stop' : 'start')
    }
    default:
      return undefined
  }
}
