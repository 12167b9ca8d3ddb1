/** `fleetctl status shop/`: the state of an application, and each of its instances. */

import { exitCodes, printJson, renderLines, renderTable } from '@cluster/cli'
import { type ApplicationInstance, describeUnitStatus, isHealthyStatus } from '@cluster/fleet-api/browser'
import {
  backupProblem,
  countReady,
  describeBackup,
  instancesOf,
  jobProblems,
  largeFileProblems,
  machineLabel,
  pluralize,
  readKnownMachines,
  renderApplicationOutcome,
  undefinedIfNotFound,
  waitsForItself,
} from '@cluster/fleet-ops/internal'
import { isBackupUnit } from '@cluster/rollout/internal'
import type { FleetContext } from '../context.ts'
import { forTerminal } from '../print/outline.ts'
import { askAbout } from './application-command.ts'

/**
 * Returns exit code 1 if the last update has failed or is stuck, if a unit keeps restarting, if the last run of a job has not
 * succeeded, or if an instance is not ready while no update is under way.
 */
export async function printApplicationStatus(
  context: FleetContext,
  name: string,
  form: 'text' | 'json',
): Promise<number> {
  const { io, fleet, clock, signal } = context
  const [status, machines, allUnits] = await Promise.all([
    askAbout(context, name, fleet.getApplication(name, signal)),
    readKnownMachines(context),
    fleet.listUnits(signal),
  ])
  const { state, newest, good, groups } = status
  const { ready, size } = countReady(status)
  const hasBackups = groups.some((group) => isBackupUnit(group.name))
  const backups = (hasBackups ? ((await fleet.listHomes(signal)).backups ?? []) : []).filter(
    (each) => each.application === name,
  )
  const statusOf = (unit: string) => instancesOf(status).find((each) => each.unit === unit)?.status
  const problems = backups.flatMap((backup) => backupProblem(backup, clock.nowMs(), statusOf) ?? [])
  const isPaused = ({ status: { reason } }: ApplicationInstance): boolean =>
    reason?.kind === 'paused' || reason?.kind === 'job-runs'
  const paused = instancesOf(status).filter((each) => each.role === 'regular' && !each.isReady && isPaused(each))
  // An instance goes on serving after a failed reload or fetch.
  const hasProblem = instancesOf(status).some(
    (each) =>
      each.role === 'regular' && !isHealthyStatus(each.status) && each.status.reason !== undefined && !isPaused(each),
  )
  const isCrashing = instancesOf(status).some((each) => each.status.kind === 'restarting')
  const own = new Set(instancesOf(status).map(({ unit }) => unit))
  const units = allUnits.filter((unit) => own.has(unit.name) && unit.lastRuns !== undefined)
  const states = units.length === 0 ? [] : await fleet.listStates({}, signal)
  const badRuns = jobProblems({ units, states, applications: [status] })
  const store = status.leastCopied && (await fleet.store(signal).catch(undefinedIfNotFound))
  const ofFiles = largeFileProblems({ applications: [status], store })
  const isWell =
    ofFiles.length === 0 &&
    !isCrashing &&
    problems.length === 0 &&
    badRuns.length === 0 &&
    (state === 'done'
      ? ready + paused.length === size && !hasProblem
      : state !== 'halted' && state !== 'rolled-back' && !status.isStuck)
  if (form === 'json') printJson(io, hasBackups ? { ...status, backups, troubles: problems } : status)
  else {
    const verbs = {
      rolling: `rolling out revision ${newest.number}`,
      'rolling-back': `revision ${newest.number} failed; rolling back to revision ${good}`,
    }
    const [heading, ...details] =
      state === 'rolling' || state === 'rolling-back'
        ? [`${name}: ${verbs[state]}; ${ready} of ${size} ready`]
        : renderApplicationOutcome(name, { kind: state === 'destroying' ? 'destroyed' : state, status })
    const rows = instancesOf(status).map((instance) => {
      const { unit, machine, revision, role, step } = instance
      const hint = instance.status.reason?.kind === 'no-machine' ? `fleetctl why ${unit}` : undefined
      const notes = [hint, role !== 'regular' && role, step && `${step} under way`].filter(Boolean)
      const text = `${describeUnitStatus(instance.status)}${notes.length === 0 ? '' : ` (${notes.join(', ')})`}`
      return [unit, machineLabel(machine, machines), `${revision ?? '-'}`, text]
    })
    const waits = groups.flatMap((group) =>
      group.waitsFor === undefined || waitsForItself(group) ? [] : [`${group.name} waits: ${group.waitsFor.message}`],
    )
    const ofData = [
      ...backups.map((backup) => describeBackup(backup, clock.nowMs())),
      ...(status.leastCopied?.copies
        ? [`Large files: each is on at least ${pluralize(status.leastCopied.copies, 'member')}`]
        : []),
      ...[...problems, ...badRuns, ...ofFiles].flatMap(({ message, next }) => [message, `  -> ${next}`]),
    ]
    const lines = [heading, ...[...details, ...waits, ...ofData].map((line) => `  ${line}`), '']
    io.stdout.write(renderLines(forTerminal(lines, machines)))
    io.stdout.write(renderTable([['UNIT', 'MACHINE', 'REVISION', 'STATE'], ...rows]))
  }
  return isWell ? exitCodes.done : exitCodes.failed
}
