/** `fleetctl list-machines`: lists the machines that are up. */

import { exitCodes, type Invocation, listFlag, outputFlag, printTable, stringFlag } from '@cluster/cli'
import type { FleetMachine } from '@cluster/fleet-api'
import { filterMachines, shortMachineId } from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'
import { fullFlag, machineCompletions, noLegendFlag, watchFlag } from '../flags.ts'
import { listCommand } from '../fleet-command.ts'
import { describeFailure } from '../print/failure.ts'
import { type Column, chooseColumns, metadataCell, printFieldsError, tableOf } from '../print/fields.ts'

const columnsFor = (full: boolean): readonly Column<FleetMachine>[] => [
  { name: 'machine', cell: ({ id }) => shortMachineId(id, { full }) },
  { name: 'ip', cell: ({ primaryIp }) => primaryIp || '-' },
  { name: 'host', cell: ({ hostName }) => hostName ?? '-' },
  { name: 'metadata', cell: ({ metadata }) => metadataCell(metadata) },
  { name: 'cordon', cell: ({ cordon }) => cordon ?? '-' },
]

const listMachinesFlags = {
  fields: stringFlag({
    placeholder: 'LIST',
    default: 'machine,ip,metadata',
    help: 'Columns: machine, ip, host, metadata, cordon',
  }),
  full: fullFlag,
  metadata: listFlag({ placeholder: 'KEY[=VALUE]', help: 'Show only machines with this metadata' }),
  noLegend: noLegendFlag,
  output: outputFlag,
  watch: watchFlag,
}

export const command = listCommand({
  usage: '[--metadata KEY[=VALUE]] [MACHINE|PATTERN]...',
  description: 'Machines that are away are not listed.',
  examples: [
    { line: 'fleetctl list-machines', about: 'All of them' },
    { line: 'fleetctl list-machines --metadata disk=ssd', about: 'Only those with an SSD' },
    { line: 'fleetctl list-machines --output json', about: 'For a script' },
  ],
  flags: listMachinesFlags,
  completionsFrom: machineCompletions,
  run,
})

async function run(
  { io, fleet, signal }: FleetContext,
  { args, flags, given }: Invocation<typeof listMachinesFlags>,
): Promise<number> {
  const known = columnsFor(flags.full)
  const columns = chooseColumns(flags.fields, known)
  if (!columns.ok) return printFieldsError(io, flags, columns.error)
  try {
    const all = await fleet.listMachines(signal)
    const { machines, complaints } = filterMachines(all, args, flags.metadata)
    // Default to the original's columns. Add host names on a terminal, and cordons if any machine has one.
    const shown = given.fields
      ? columns.value
      : known.filter(({ name }) => {
          if (name === 'host') return io.stdout.isTerminal && machines.some(({ hostName }) => hostName !== undefined)
          return name !== 'cordon' || machines.some(({ cordon }) => cordon !== undefined)
        })
    printTable(io, flags.output, {
      ...tableOf(shown, machines),
      withoutHeading: flags.noLegend,
      json: machines.map(({ id, primaryIp, hostName, metadata, cordon }) => ({
        machine: id,
        ip: primaryIp || null,
        host: hostName ?? null,
        metadata,
        cordon: cordon ?? null,
      })),
    })
    for (const complaint of complaints) io.stderr.write(`${complaint}\n`)
    return complaints.length > 0 ? exitCodes.failed : exitCodes.done
  } catch (error) {
    const { message, more } = describeFailure(error)
    const lines = [`Error retrieving list of active machines from fleet API (${message})`, ...more]
    io.stderr.write(lines.map((line) => `${line}\n`).join(''))
    return 1
  }
}
