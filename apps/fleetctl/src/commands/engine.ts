/** `fleetctl engine`: shows which machine's engine is the leader. Not in the original. */
import { exitCodes, type Invocation, outputFlag, printJson } from '@cluster/cli'
import { orUnsupported } from '@cluster/fleet-api'
import { machineLabel, machinesById } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { fullFlag } from '../flags.ts'
import { fleetCommand } from '../fleet-command.ts'
import { printFailure } from '../print/failure.ts'
import { printUnsupported } from '../shared/cordons.ts'

const engineFlags = { full: fullFlag, output: outputFlag }

export const command = fleetCommand({
  usage: '[--full]',
  description: 'One fleetd of the cluster places all units. If its machine is lost, another one takes over.',
  examples: [{ line: 'fleetctl ssh "$(fleetctl engine --full)" journalctl -u fleetd', about: 'What does it do?' }],
  flags: engineFlags,
  run,
})

async function run(context: FleetContext, { flags }: Invocation<typeof engineFlags>): Promise<number> {
  const { io, fleet, signal } = context
  try {
    const [engine, machines] = await Promise.all([orUnsupported(fleet.engine(signal)), fleet.listMachines(signal)])
    if (engine === 'unsupported') return printUnsupported(context, 'show the engine')
    const { machineId } = engine
    if (flags.output === 'json') printJson(io, { machine: machineId ?? null })
    else if (machineId !== undefined)
      io.stdout.write(`${machineLabel(machineId, machinesById(machines), { full: flags.full })}\n`)
    else io.stderr.write('No machine places units now. Another one takes over within seconds.\n')
    return machineId === undefined ? exitCodes.failed : exitCodes.done
  } catch (error) {
    return printFailure(context, 'Error reading the engine: ', error)
  }
}
