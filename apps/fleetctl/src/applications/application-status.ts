/** `fleetctl status shop/`: the state of an application, and each of its instances. */

import { exitCodes, printJson, renderLines, renderTable } from '@cluster/cli'
import { describeUnitStatus, isHealthyStatus } from '@cluster/fleet-api/browser'
import {
  countReady,
  instancesOf,
  machineLabel,
  readKnownMachines,
  renderApplicationOutcome,
  waitsForItself,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { askAbout, forTerminal } from './application-command.ts'

/**
 * Returns exit code 1 if the last update has failed or is stuck, if a unit keeps restarting, or if an instance is not ready
 * while no update is under way.
 */
export async function printApplicationStatus(
  context: FleetContext,
  name: string,
  form: 'text' | 'json',
): Promise<number> {
  const { io, fleet, signal } = context
  const [status, machines] = await Promise.all([
    askAbout(context, name, fleet.getApplication(name, signal)),
    readKnownMachines(context),
  ])
  const { state, newest, good, groups } = status
  const { ready, size } = countReady(status)
  // An instance goes on serving after a failed reload or fetch.
  const hasProblem = instancesOf(status).some(
    (each) => each.role === 'regular' && !isHealthyStatus(each.status) && each.status.reason !== undefined,
  )
  const isCrashing = instancesOf(status).some((each) => each.status.kind === 'restarting')
  const isWell =
    !isCrashing &&
    (state === 'done'
      ? ready === size && !hasProblem
      : state !== 'halted' && state !== 'rolled-back' && !status.isStuck)
  if (form === 'json') printJson(io, status)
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
    const lines = [heading, ...[...details, ...waits].map((line) => `  ${line}`), '']
    io.stdout.write(renderLines(forTerminal(lines, machines)))
    io.stdout.write(renderTable([['UNIT', 'MACHINE', 'REVISION', 'STATE'], ...rows]))
  }
  return isWell ? exitCodes.done : exitCodes.failed
}
