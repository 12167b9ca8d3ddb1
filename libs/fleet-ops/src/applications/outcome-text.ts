/** The end of an update in words. Machines are named by their full ID, which printers replace by a label. */

import { type ApplicationInstance, type ApplicationStatus, describeUnitStatus } from '@cluster/fleet-api'
import { downgradeCommand, secretsOfCause } from '@cluster/rollout'
import { isLoginSecret } from '@cluster/unit-file/internal'
import { warnOfAnonymousVolumes } from '../anonymous-volumes.ts'
import { describeFailedSurvey } from '../data/backups.ts'
import { renderFailedTransfer } from '../data/outcome-text.ts'
import { type ApplicationOutcome, instancesOf, isAbsent } from '../effects/rollout.ts'
import { warnOfFileConflicts } from '../file-conflicts.ts'
import { describeRemedy, type Remedy } from '../health/remedy.ts'
import { warnOfIgnoredKeys } from '../ignored-keys.ts'
import { joinTruncated } from '../text.ts'

/** Why an update or a rollback has failed: the instance, the reason, and its last log lines. */
export function renderUpdateFailure(failure: ApplicationStatus['rollbackFailure']): readonly string[] {
  if (failure === undefined) return []
  const { unit, machine, reason, log = [] } = failure
  const heading = `${unit}${machine === undefined ? '' : ` on ${machine}`}: ${reason.message}`
  return [heading, ...(log.length === 0 ? [] : ['last lines of its log:', ...log.map((line) => `  ${line}`)])]
}

/** The failure of a revision, and the command that prints all output of the failed run. */
export function renderRevisionFailure(
  application: string,
  { failure, number }: Pick<ApplicationStatus['newest'], 'failure' | 'number'>,
): readonly string[] {
  if (failure?.invocation === undefined) return renderUpdateFailure(failure)
  return [...renderUpdateFailure(failure), `all of its log: fleetctl logs --revision ${number} ${application}/`]
}

/** The groups that a failed update or a rollback has left with a newer version, and how to take them back. */
export function renderKeptGroups({ name, state, newest, good = 0, kept = [], downgrades = [] }: ApplicationStatus) {
  const { cause } = newest
  const [to, withData = []] =
    state === 'done' && !newest.failure && cause.kind === 'rollback' ? [cause.to, cause.kept] : [good, downgrades]
  const lines =
    kept.length === 0 ? [] : [`${joinTruncated(kept, 10)}: not rolled back, and still on the failed revision`]
  if (withData.length === 0) return lines
  return [
    ...lines,
    `${joinTruncated(withData, 10)}: a rollback keeps the version of a unit with data, and of the units that use the same build or mount, unless you ask for a downgrade`,
    `if the version of revision ${to} can read that data: ${downgradeCommand(name, to, withData)}`,
  ]
}

/** The command that ends a halted update. It is no rollback without a good revision, or if that needs a downgrade. */
export const haltedRemedy = (status: ApplicationStatus): Remedy => {
  const { name, newest, good, rollbackFailure, downgrades } = status
  // `rollback` keeps the secrets that hold now, so it cannot undo a new value.
  const secrets = secretsOfCause(newest.cause)
  const withFiles = (flag: string): string => secrets.map((secret) => `${flag} ${secret}=FILE `).join('')
  if (newest.cause.kind === 'secret' && secrets.length > 1)
    return {
      text: 'set the secrets to their earlier values, or to correct ones',
      command: `fleetctl secret set --yes ${withFiles('--from-file')}${name}/`,
    }
  if (newest.cause.kind === 'secret')
    return {
      text: 'set the secret to its earlier value, or to a correct one',
      command: `fleetctl secret set --yes ${name}/${newest.cause.name} < FILE`,
    }
  return good === undefined || rollbackFailure !== undefined || downgrades !== undefined
    ? {
        text: 'correct the cause, and apply again; if the files stay the same, use',
        command: `fleetctl apply --retry ${status.isFromCompose ? '' : withFiles('--secret')}${name}/`,
      }
    : { text: `apply a corrected version, or go back to revision ${good}`, command: `fleetctl rollback ${name}/` }
}

/** One sentence, then details and the next command. */
export function renderApplicationOutcome(name: string, outcome: ApplicationOutcome): readonly [string, ...string[]] {
  const { kind, status, pending = [], running = [], backup } = outcome
  if (kind === 'not-stopped')
    return [`${name}: removed, but still running: ${joinTruncated(running, 10)}`, 'see: fleetctl list-units']
  if (kind === 'timeout')
    return [`${name}: not finished in time; the update continues`, `see: fleetctl status ${name}/`]
  if (status === undefined || kind === 'destroyed')
    return [`${name} ${status === undefined ? 'is' : 'is being'} destroyed`]
  const { newest, good, rollbackFailure } = status
  const revision = `${name}: revision ${newest.number}`
  switch (kind) {
    case 'done':
      return [
        `${revision}${status.state === 'done' ? ' is done' : ` (${status.state})`}; ${readyText(status)}${newest.isWatched ? '; the cluster watches it for crashes until it has been up for five minutes' : ''}`,
        ...renderPending(instancesOf(status).filter(isAbsent)),
        ...(isFailingLater(status)
          ? [
              'it has failed after its update:',
              ...renderRevisionFailure(name, newest),
              ...renderKeptGroups(status),
              describeRemedy(haltedRemedy(status)),
            ]
          : renderKeptGroups(status)),
        ...warnOfAnonymousVolumes(instancesOf(status)),
        ...warnOfFileConflicts(instancesOf(status)),
        ...warnOfIgnoredKeys(instancesOf(status)),
      ]
    case 'paused':
      return [
        `${revision} is paused for its canary`,
        `to continue: fleetctl promote ${name}/`,
        ...(good === undefined ? [] : [`to go back: fleetctl rollback ${name}/`]),
        ...warnOfAnonymousVolumes(instancesOf(status)),
        ...warnOfFileConflicts(instancesOf(status)),
        ...warnOfIgnoredKeys(instancesOf(status)),
      ]
    case 'rolled-back':
      return [
        `${revision} failed, and was rolled back to revision ${good}`,
        ...renderRevisionFailure(name, newest),
        ...secretsOfCause(newest.cause).map(
          (secret) =>
            `the new value of the secret ${secret} is discarded${newest.cause.kind === 'apply' || isLoginSecret(secret) ? ', unless the secret had no earlier value' : ''}${status.kept ? '; units that are not rolled back keep it' : ''}`,
        ),
        ...renderKeptGroups(status),
      ]
    case 'halted': {
      const again =
        rollbackFailure === undefined ? [] : ['the rollback failed too:', ...renderUpdateFailure(rollbackFailure)]
      return [
        `${revision} failed, and the update is halted`,
        ...renderRevisionFailure(name, newest),
        ...again,
        ...renderKeptGroups(status),
        describeRemedy(haltedRemedy(status)),
      ]
    }
    case 'restore-failed':
      if (backup?.transfer?.isSurvey) {
        const { summary, next, startEmpty } = describeFailedSurvey(backup, backup.transfer)
        return [`${revision} waits for data`, `${backup.unit} ${summary}`, ...[next, startEmpty].map(describeRemedy)]
      }
      return [
        `${revision} waits for data`,
        ...(backup?.transfer ? renderFailedTransfer(backup.unit, backup.transfer) : []),
      ]
    case 'superseded':
      return [`${revision} by ${newest.user} has replaced this update`, `see: fleetctl status ${name}/`]
    case 'not-ready':
      return [
        `${name}: ${readyText(status)}; the cluster keeps trying`,
        ...renderPending(pending),
        `see: fleetctl status ${name}/`,
      ]
    default:
      return kind satisfies never
  }
}

/** The state of the last update, as `list-apps` and the console show it beside the health. */
export function updateStateOf({ state, newest, isStuck }: ApplicationStatus) {
  if (isStuck) return 'stuck'
  if (newest.isWatched) return 'watched'
  return state === 'done' && newest.failure !== undefined ? 'failed later' : state
}

/** The last update in one sentence. */
export function describeLastUpdate(status: ApplicationStatus): string {
  const revision = `revision ${status.newest.number}`
  const sentences: Readonly<Record<ReturnType<typeof updateStateOf>, string>> = {
    rolling: `rolling out ${revision}`,
    stuck: `cannot proceed to revision ${status.wanted}`,
    paused: `${revision} is paused for its canary`,
    watched: `${revision} is done, and is being watched`,
    done: `${revision} is done`,
    'failed later': `${revision} failed after its update`,
    'rolling-back': `${revision} failed; rolling back to revision ${status.good}`,
    'rolled-back': `${revision} failed, and was rolled back to revision ${status.good}`,
    halted: `${revision} failed, and the update is halted`,
    destroying: 'the application is being destroyed',
  }
  return sentences[updateStateOf(status)]
}

const renderPending = (instances: readonly ApplicationInstance[]): readonly string[] =>
  instances.slice(0, 10).map(({ unit, machine, role, status }) => {
    const state = role === 'leaving' ? 'is removed when all instances are ready' : describeUnitStatus(status)
    return `${unit}${machine === undefined ? '' : ` on ${machine}`}: ${state}`
  })

/** The numbers of ready instances and of all instances, without spares. */
export const countReady = ({ groups }: ApplicationStatus): { readonly ready: number; readonly size: number } => ({
  ready: groups.reduce((sum, { ready }) => sum + ready, 0),
  size: groups.reduce((sum, { size }) => sum + size, 0),
})

/** Whether the newest revision has failed while it was watched, and instances are still not ready. */
export function isFailingLater(status: ApplicationStatus): boolean {
  const { ready, size } = countReady(status)
  return status.state === 'done' && status.newest.failure !== undefined && ready < size
}

function readyText(status: ApplicationStatus): string {
  const { ready, size } = countReady(status)
  return `${ready} of ${size} ready`
}
