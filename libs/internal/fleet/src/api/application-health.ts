/** The one word for the health of an application. `status`, `list-apps`, the SDK and the console all show this answer. Pure. */
import { type ApplicationInstance, type ApplicationStatus, isHealthyStatus, statusMeanings } from '@cluster/fleet-api'
import { isBackupUnit, isUpdating } from '@cluster/rollout'

/** What the health of an instance depends on, and its status does not say. */
export type InstanceFacts = {
  /** The revision wants the unit to run, and the registry does not. */
  readonly isStopped: (instance: ApplicationInstance) => boolean
  /** Its process has started since the newest revision was committed. */
  readonly isNewRun: (instance: ApplicationInstance) => boolean
}

/** The health follows from the instances. Whether the last update has failed is a separate question, which `state` answers. */
export function healthOf(
  { state, isStuck, groups }: Pick<ApplicationStatus, 'state' | 'isStuck' | 'groups'>,
  { isStopped, isNewRun }: InstanceFacts,
): ApplicationStatus['health'] {
  const regularOf = (some: typeof groups) =>
    some.flatMap(({ instances }) => instances).filter(({ role }) => role === 'regular')
  const own = new Set(groups.flatMap(({ instances }) => instances.map(({ unit }) => unit)))
  // Its start needs a unit of another application, such as a network, which a restore keeps stopped.
  const isPausedByOthers = ({ status: { reason } }: ApplicationInstance): boolean =>
    reason?.kind === 'paused' && reason.about !== undefined && !own.has(reason.about)
  const impaired = regularOf(groups).filter((each) => isImpaired(each) || isPausedByOthers(each))
  if (isUpdating(state)) {
    const isExcused = (instance: ApplicationInstance): boolean =>
      isStopped(instance) || (!isStuck && isOnItsWayUp(instance, isNewRun))
    return impaired.every(isExcused) ? 'updating' : 'degraded'
  }
  // The timer that `apply` has added goes on making backups of stopped units.
  const launched = groups.filter(({ name, isLoadOnly }) => !isLoadOnly && !isBackupUnit(name))
  if (launched.length > 0 && regularOf(launched).every(isStopped)) return 'stopped'
  return impaired.length === 0 ? 'ready' : 'degraded'
}

function isImpaired({ isReady, status }: ApplicationInstance): boolean {
  const reason = status.reason?.kind
  // A backup pauses a unit, and a running job pauses its timer.
  if (reason === 'paused' || reason === 'job-runs') return false
  // A oneshot is at work, and is ready only when it has ended.
  if (status.kind === 'running') return false
  // An instance goes on serving after a failed reload or fetch.
  return !isReady || (reason !== undefined && !isHealthyStatus(status))
}

/** Whether an update explains why the instance is not ready. It explains no failure, and no machine that is down. */
function isOnItsWayUp(instance: ApplicationInstance, isNewRun: InstanceFacts['isNewRun']): boolean {
  const { status, step } = instance
  if (status.reason?.kind === 'machine-lost' || status.endedBy !== undefined) return false
  if (status.kind === 'not-ready') return step !== undefined || isNewRun(instance)
  return status.kind === 'outdated' || statusMeanings[status.kind].isPartOfStep
}
