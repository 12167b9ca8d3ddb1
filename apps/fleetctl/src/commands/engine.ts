/** `fleetctl engine`: which machine places units now. Ours. */
import { exitCodes, outputForm, printJson } from '@cluster/cli'
import { machineLabel, machinesById } from '@cluster/fleet-ops'
import { unsupported } from '../change/cordons.ts'
import type { RunCommand } from '../context.ts'
import { printFailure } from '../print/failure.ts'

export const run: RunCommand = async (context, { flags }) => {
  const { io, fleet, signal } = context
  try {
    const [engine, machines] = await Promise.all([fleet.engine(signal), fleet.listMachines(signal)])
    if (engine === 'unsupported') return unsupported(context, 'show the engine')
    const { machineId } = engine
    if (outputForm(flags.text('output')) === 'json') printJson(io, { machine: machineId ?? null })
    else if (machineId !== undefined)
      io.stdout.write(`${machineLabel(machineId, machinesById(machines), { full: flags.boolean('full') })}\n`)
    else io.stderr.write('No machine places units now. Another one takes over within seconds.\n')
    return machineId === undefined ? exitCodes.failed : exitCodes.done
  } catch (error) {
    return printFailure(context, 'Error reading the engine: ', error)
  }
}
