/**
 * Chooses the source of a unit's log on one machine: a local supervisor, local journalctl, fleetd's API, or journalctl
 * over SSH.
 */
import type { Invocation } from '@cluster/cli'
import type { LogLocation, LogRequest } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import type { sshPortFlag } from '../flags.ts'
import { printFleetLog } from './fleet-log.ts'
import { runOnMachine } from './on-machine.ts'
import { printProcessLog, processFolderOf } from './process-machine.ts'

/** Prints the latest lines, and with `follow` new ones until the signal fires. Returns the exit code. */
export async function printUnitLog(
  context: FleetContext,
  { unit, machineId }: LogLocation,
  request: LogRequest,
  invocation: Invocation<{ sshPort: typeof sshPortFlag }>,
): Promise<number> {
  const folder = await processFolderOf(context, machineId)
  if (folder !== undefined) return await printProcessLog(context, { ...request, name: unit, machineId, folder })
  const { lines = 'all', sinceMs, follow, form, sudo } = request
  const isElsewhere = !sudo && (await context.host.machineId()) !== machineId
  const printed = isElsewhere ? await printFleetLog(context, { unit, machineId }, request) : 'unsupported'
  if (printed !== 'unsupported') return printed
  const journalctl = [
    'journalctl',
    '--unit',
    unit,
    '--no-pager',
    '-n',
    String(lines),
    '--output',
    form,
    ...(sinceMs === undefined ? [] : ['--since', `@${Math.floor(sinceMs / 1000)}`]),
    ...(follow ? ['-f'] : []),
  ] as const
  return await runOnMachine(context, machineId, sudo ? ['sudo', ...journalctl] : journalctl, invocation)
}
