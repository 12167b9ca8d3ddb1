/** `fleetctl list-apps`: lists the applications. Not in the original. */
import { booleanFlag, exitCodes, renderLines } from '@cluster/cli'
import { countReady, formatUtcMinute, updateStateOf } from '@cluster/fleet-ops/internal'
import { tableFlags } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { printHint, printList, printUsage } from '../print/messages.ts'

export const command = defineFleetCommand({
  usage: '[--quiet]',
  description:
    'HEALTH is ready, updating, degraded or stopped. REVISION is the target revision, and UPDATE is the state of the\n' +
    'last update. "fleetctl status NAME/" shows the instances.',
  examples: [{ line: 'fleetctl list-apps', about: 'What is deployed, and is it ready?' }],
  flags: { ...tableFlags, quiet: booleanFlag({ short: 'q', help: 'Print only the names' }) },
  errorPrefix: 'Error listing applications: ',
  run: async (context, { args, flags }) => {
    const { io, fleet, signal } = context
    if (args.length > 0) return printUsage(context, 'list-apps takes no arguments', 'status shop/')
    const applications = await fleet.listApplications(signal)
    const rows = applications.map((status) => {
      const { name, health, wanted, newest } = status
      const { ready, size } = countReady(status)
      return [
        `${name}/`,
        health,
        `${ready}/${size}`,
        `${wanted}`,
        updateStateOf(status),
        formatUtcMinute(newest.atMs),
        newest.user,
      ]
    })
    const heading = ['APPLICATION', 'HEALTH', 'READY', 'REVISION', 'UPDATE', 'APPLIED', 'BY']
    const json = applications.map((status) => ({ ...status, ...countReady(status) }))
    if (flags.quiet) io.stdout.write(renderLines(rows.map(([name]) => name)))
    else printList(context, flags, { heading, rows, json })
    if (rows.length === 0) printHint(context, 'There is no application yet: fleetctl apply DIRECTORY')
    return exitCodes.done
  },
})
