/** The verdict of `fleetctl status shop/`. */
import type { ApplicationStatus, FleetBackup } from '@cluster/fleet-api'
import { systemClock } from '@cluster/prelude'
import { isBackupUnit } from '@cluster/rollout'
import { countReady } from '../applications/outcome-text.ts'
import { machinesById } from '../cluster/machine-label.ts'
import { type OpsContext, undefinedIfNotFound } from '../context.ts'
import { instancesOf } from '../effects/rollout.ts'
import { largeFileProblems } from './application-checks.ts'
import { backupProblem, divergenceProblems } from './backup-checks.ts'
import { jobProblems } from './job-checks.ts'
import type { ClusterProblem } from './problem.ts'

/** The health of one application. */
export type ApplicationHealth = {
  /**
   * False if the application is degraded or was stopped, if there is a problem, if the last update has failed or is stuck,
   * or if a spare keeps restarting.
   */
  readonly isHealthy: boolean
  /** Those of its backups, jobs and large files. */
  readonly problems: readonly ClusterProblem[]
  /** The part of `problems` that is about `backups`. */
  readonly backupProblems: readonly ClusterProblem[]
  /** `undefined` if no unit has `Backup=`. */
  readonly backups: readonly FleetBackup[] | undefined
}

/** Judges a status from the client's `getApplication`, with its backups, jobs and large files. @throws FleetApiError */
export async function readApplicationHealth(
  { fleet, clock = systemClock, signal }: OpsContext,
  status: ApplicationStatus,
): Promise<ApplicationHealth> {
  const { name, health, state, groups } = status
  const instances = instancesOf(status)
  const hasBackups = groups.some((group) => isBackupUnit(group.name))
  const backups = (hasBackups ? ((await fleet.listHomes(signal)).backups ?? []) : []).filter(
    (each) => each.application === name,
  )
  const statusOf = (unit: string) => instances.find((each) => each.unit === unit)?.status
  const hasDiverged = backups.some(({ copies }) => copies.some((copy) => copy.hasDiverged))
  const machines = machinesById(hasDiverged ? await fleet.listKnownMachines(signal) : [])
  const backupProblems = [
    ...backups.flatMap((backup) => divergenceProblems(backup, machines)),
    ...backups.flatMap((backup) => backupProblem(backup, clock.nowMs(), statusOf) ?? []),
  ]
  const isCrashing = instances.some((each) => each.status.kind === 'restarting')
  const own = new Set(instances.map(({ unit }) => unit))
  const units = (await fleet.listUnits(signal)).filter((unit) => own.has(unit.name) && unit.lastRuns !== undefined)
  const states = units.length === 0 ? [] : await fleet.listStates({}, signal)
  const badRuns = jobProblems({ units, states, applications: [status] })
  const store = status.leastCopied && (await fleet.store(signal).catch(undefinedIfNotFound))
  const ofFiles = largeFileProblems({ applications: [status], store })
  const problems = [...backupProblems, ...badRuns, ...ofFiles]
  const isAsWanted = health === 'stopped' ? countReady(status).size === 0 : health !== 'degraded'
  const hasUpdateFailed = state === 'halted' || state === 'rolled-back' || status.isStuck === true
  const isHealthy = isAsWanted && !hasUpdateFailed && !isCrashing && problems.length === 0
  return { isHealthy, problems, backupProblems, backups: hasBackups ? backups : undefined }
}
