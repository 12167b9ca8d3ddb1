/** `fleetctl names`: lists the DNS names of the cluster. Not in the original. */
import { exitCodes, outputFlag, printTable } from '@cluster/cli'
import type { ClusterName } from '@cluster/fleet-api'
import { machineLabel, readKnownMachines } from '@cluster/fleet-ops'
import { noLegendFlag } from '../flags.ts'
import { defineFleetCommand } from '../fleet-command.ts'
import { printHint, requireSupportedRoute } from '../print/messages.ts'

export const command = defineFleetCommand({
  usage: '[NAME...]',
  description:
    'Every unit or template with Port= has a name. It resolves to the machines of the ready members, and\n' +
    '_PORT._tcp.NAME to their ports. MEMBER.NAME is the machine of one member, ready or not.',
  examples: [
    { line: 'fleetctl names', about: 'Which names are there, and who is behind them?' },
    { line: 'fleetctl names web --output json', about: 'The members of web.cluster.internal, for a script' },
  ],
  flags: { noLegend: noLegendFlag, output: outputFlag },
  errorPrefix: 'Error listing names: ',
  run: async (context, { args, flags }) => {
    const { io, fleet, signal } = context
    const all = await requireSupportedRoute('list names', fleet.listNames(signal))
    const unknown = args.filter((word) => !all.some((name) => isMeant(name, word)))
    const names = all.filter((name) => args.length === 0 || args.some((word) => isMeant(name, word)))
    const machines = await readKnownMachines(context)
    const rows = names.flatMap(({ name, groups, members }) =>
      members.length === 0
        ? [[name, '-', groups.join(','), '-', '-', '-', 'no-members']]
        : members.map(({ label, unit, machineId, addresses, ports, status }) => [
            name,
            label,
            unit,
            machineLabel(machineId, machines),
            addresses.join(',') || '-',
            ports.map((port) => `${port.name}:${port.port}${port.protocol === 'udp' ? '/udp' : ''}`).join(',') || '-',
            status,
          ]),
    )
    if (unknown.length === 0 || names.length > 0) {
      printTable(io, flags.output, {
        heading: ['NAME', 'MEMBER', 'UNIT', 'MACHINE', 'ADDRESS', 'PORTS', 'STATE'],
        rows,
        withoutHeading: flags.noLegend,
        json: names,
      })
    }
    for (const { name, groups, conflicts = [] } of names) {
      for (const group of conflicts)
        io.stderr.write(`${group} has no name, because ${groups[0]} has ${name}: rename it\n`)
    }
    for (const word of unknown) io.stderr.write(`There is no name ${word}; "fleetctl names" lists all\n`)
    if (all.length === 0) printHint(context, 'A unit gets a name with Port= in its section [X-Fleet]')
    return unknown.length === 0 ? exitCodes.done : exitCodes.failed
  },
})

/** A name may be given with or without its domain, or by its group or application. */
const isMeant = ({ name, groups, application }: ClusterName, word: string): boolean =>
  [name, `${name}.`, name.split('.')[0]].includes(word.toLowerCase()) ||
  groups.some((group) => group === word || group === `${word}.service`) ||
  (application !== undefined && word === `${application}/`)
