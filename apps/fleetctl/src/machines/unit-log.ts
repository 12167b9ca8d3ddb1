/**
 * The log of a unit on one machine: of journalctl here, through fleetd from elsewhere, by ssh where fleetd cannot give it;
 * or of the process manager's folder here.
 */
import type { Invocation } from '@cluster/cli'
import type { LogPlace, LogRequest } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import type { sshPortFlag } from '../flags.ts'
import { printFleetLog } from './fleet-log.ts'
import { runOnMachine } from './on-machine.ts'
import { printProcessLog, processFolderOf } from './process-machine.ts'

/** Prints the latest lines, and with `follow` those to come until the signal fires. Gives the exit code. */
export async function printUnitLog(
  context: FleetContext,
  { unit, machineId }: LogPlace,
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
