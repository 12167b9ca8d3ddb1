/** The wait of every method of `FleetOps` that changes an application, with each failure as an error. */

import {
  type ApplicationInstance,
  type ApplicationStatus,
  describeUnitStatus,
  type UnitFailureReason,
} from '@cluster/fleet-api'
import { InvariantError } from '@cluster/prelude'
import { toOpsError } from '../api-errors.ts'
import { type OpsContext, unlessFailed } from '../context.ts'
import { outcomeError } from '../data/outcome-errors.ts'
import {
  type ApplicationEvent,
  type ApplicationGoal,
  type ApplicationOutcome,
  instancesOf,
} from '../effects/rollout.ts'
import { type ErrorDetails, FleetOpsError, unitFailureDetails, updateFailureDetails } from '../errors.ts'
import { runOperation } from '../wait/poll.ts'
import { renderApplicationOutcome, renderUpdateFailure } from './outcome-text.ts'
import { isGoalReached } from './requests.ts'
import { watchApplication } from './watch-application.ts'

export type UpdateWait = {
  readonly timeoutMs?: number | undefined
  readonly onEvent?: ((event: ApplicationEvent) => void) | undefined
}

/** Waits until the goal is reached. Resolves to the last status, which a destroyed application does not have. */
export async function awaitUpdate(
  context: OpsContext,
  application: string,
  goal: ApplicationGoal,
  { timeoutMs, onEvent }: UpdateWait,
): Promise<ApplicationStatus | undefined> {
  const revision = goal.kind === 'revision' ? goal.revision : goal.kind === 'scale' ? goal.plan.revision : undefined
  const reasons = new Map<string, UnitFailureReason>()
  const outcome = await runOperation(watchApplication(context, application, goal, { timeoutMs }), (event) => {
    if (event.kind === 'instance' && event.instance.status.reason)
      reasons.set(event.instance.unit, event.instance.status.reason)
    onEvent?.(event)
  }).catch((error: unknown) => {
    throw toOpsError(error, context.signal, { application, revision })
  })
  if (isGoalReached(goal, outcome)) return outcome.status
  throw await updateError({ ...context, reasons }, application, revision, outcome)
}

/** `reasons` has the last one that each unit has reported. A unit that `Recover=` is restarting reports none. */
type FailureContext = OpsContext & { readonly reasons: ReadonlyMap<string, UnitFailureReason> }

async function updateError(
  context: FailureContext,
  application: string,
  revision: number | undefined,
  outcome: ApplicationOutcome,
): Promise<FleetOpsError> {
  const { kind, status, pending = [], running = [], backup } = outcome
  const subject = { application, revision }
  const update = revision === undefined ? `the removal of ${application}` : `revision ${revision} of ${application}`
  switch (kind) {
    case 'rolled-back':
    case 'halted': {
      const { newest, rollbackFailure } = status ?? {}
      const again = rollbackFailure ? ['the rollback failed too:', ...renderUpdateFailure(rollbackFailure)] : []
      const cause = [...renderUpdateFailure(newest?.failure), ...again].join('\n  ')
      const message = `${update} was ${kind === 'halted' ? kind : 'rolled back'}${cause && `: ${cause}`}`
      const hint = 'apply a corrected version; if no file changes, pass isRetry'
      return new FleetOpsError(`fleet-ops/${kind}`, message, {
        ...subject,
        ...updateFailureDetails(newest?.failure),
        hint,
      })
    }
    case 'superseded':
    case 'destroyed':
      return new FleetOpsError('fleet-ops/withdrawn', `another client has ${kind} ${update}`, subject)
    case 'not-ready': {
      const details = { ...subject, ...(await readFirstFailure(context, pending)) }
      const cause = details.reason === undefined ? '' : `: ${details.reason.text}`
      const message = `${pending.map(({ unit }) => unit).join(', ')} did not get ready${cause}`
      return new FleetOpsError('fleet-ops/start-failed', message, details)
    }
    case 'restore-failed': {
      const details = { ...subject, unit: backup?.unit, reason: backup?.transfer?.failure }
      return outcomeError('fleet-ops/transfer-failed', renderApplicationOutcome(application, outcome), details)
    }
    case 'not-stopped':
      return new FleetOpsError('fleet-ops/stop-failed', `${running.join(', ')} did not stop`, {
        ...subject,
        unit: running[0],
      })
    case 'timeout': {
      const unready = await readFirstFailure(
        context,
        instancesOf(status).filter(({ isReady }) => !isReady),
      )
      const details = { ...subject, ...unready, hint: 'the update continues' }
      return new FleetOpsError('fleet-ops/timeout', `${update} did not finish in time`, details)
    }
    case 'done':
    case 'paused':
      throw new InvariantError('an update that is done or paused has reached its goal')
  }
}

const logLinesMax = 10

/** The first of these instances whose agent gives a reason, or else the first. An agent quotes no log of a unit that runs. */
async function readFirstFailure(
  { fleet, signal, reasons }: FailureContext,
  instances: readonly ApplicationInstance[],
): Promise<ErrorDetails> {
  const instance = instances.find(({ status }) => status.reason !== undefined) ?? instances[0]
  if (instance === undefined) return {}
  const { unit, machine: machineId, status } = instance
  const details = unitFailureDetails(
    unit,
    machineId,
    status.reason ?? reasons.get(unit) ?? { kind: 'not-ready', text: describeUnitStatus(status) },
  )
  if (details.log !== undefined || machineId === undefined) return details
  const read = await unlessFailed(fleet.readLog(unit, { lines: logLinesMax, machineId }, signal))
  return { ...details, log: read?.lines.map(({ message }) => message) }
}
