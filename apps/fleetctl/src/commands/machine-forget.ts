/** `fleetctl machine forget`: removes a lost machine from a cluster without certificates. Not in the original. */

import { confirm, confirmationFlags, exitCodes } from '@cluster/cli'
import { findMachine, machineLabel, readKnownMachines } from '@cluster/fleet-ops/internal'
import { defineFleetSubcommand } from '../fleet-command.ts'
import { printStderr, printUsage, unwrapOrThrow } from '../print/messages.ts'
import { describeHomesOn } from '../shared/homes.ts'

export const forget = defineFleetSubcommand('machine', {
  name: 'forget',
  summary: 'Remove a lost machine from a cluster without certificates',
  usage: 'MACHINE',
  description:
    'Removes its name, labels and cordon, and lets its units move at once. If it starts again, it is a new machine.\n' +
    'For a machine with a certificate, use "fleetctl machine revoke".',
  examples: [{ line: 'fleetctl machine forget m3', about: 'This machine is permanently gone' }],
  flags: confirmationFlags,
  argsMax: 1,
  refusalPrefix: 'Nothing done: ',
  run: async (context, { args: [wanted], flags }) => {
    if (wanted === undefined) return printUsage(context, 'Name a machine', 'machine forget m3')
    const machines = await readKnownMachines(context)
    const { id } = unwrapOrThrow('Nothing done: ', findMachine(wanted, machines))
    const homes = await describeHomesOn(context, [id], machines)
    const send = (options?: { readonly isDryRun: true }) => context.fleet.forgetMachine(id, options, context.signal)
    const ended = await confirm(context, flags, async () => {
      await send({ isDryRun: true })
      const effect = `Deletes the name, labels and cordon of ${machineLabel(id, machines)}. Its units move at once.`
      return { effects: [effect, ...homes], question: 'Forget it?' }
    })
    if (ended !== undefined) return ended
    await send()
    context.io.stdout.write(`Machine ${machineLabel(id, machines)} forgotten\n`)
    printStderr(context, ...homes)
    return exitCodes.done
  },
})
