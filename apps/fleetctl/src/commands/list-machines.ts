/** `fleetctl list-machines`: lists the machines that are up. */

import { exitCodes, listFlag, outputFlag, printTable, stringFlag } from '@cluster/cli'
import type { FleetMachine } from '@cluster/fleet-api'
import { filterMachines, shortMachineId } from '@cluster/fleet-ops'
import { fullIdsFlag, machineCompletionArgs, noLegendFlag, watchFlag } from '../flags.ts'
import { describeFailure, printErrorLines } from '../print/messages.ts'
import { buildListTable, defineListCommand, type ListColumns } from '../shared/lists.ts'

const columnsFor = (full: boolean): ListColumns<FleetMachine> => ({
  machine: ({ id }) => shortMachineId(id, { full }),
  ip: ({ primaryIp }) => primaryIp || '-',
  host: ({ hostName }) => hostName ?? '-',
  metadata: ({ metadata }) =>
    Object.keys(metadata)
      .sort()
      .map((key) => `${key}=${metadata[key]}`)
      .join(',') || '-',
  cordon: ({ cordon }) => cordon ?? '-',
})

export const command = defineListCommand({
  usage: '[--metadata KEY[=VALUE]] [MACHINE|PATTERN]...',
  description: 'Machines that are away are not listed.',
  examples: [
    { line: 'fleetctl list-machines', about: 'All of them' },
    { line: 'fleetctl list-machines --metadata disk=ssd', about: 'Only those with an SSD' },
    { line: 'fleetctl list-machines --output json', about: 'For a script' },
  ],
  flags: {
    fields: stringFlag({
      placeholder: 'LIST',
      default: 'machine,ip,metadata',
      help: 'Columns: machine, ip, host, metadata, cordon',
    }),
    full: fullIdsFlag,
    metadata: listFlag({ placeholder: 'KEY[=VALUE]', help: 'Show only machines with this metadata' }),
    noLegend: noLegendFlag,
    output: outputFlag,
    watch: watchFlag,
  },
  completionsFrom: machineCompletionArgs,
  columns: columnsFor(false),
  printError: (context, error) => {
    const { message, more } = describeFailure(error)
    return printErrorLines(context, `Error retrieving list of active machines from fleet API (${message})`, ...more)
  },
  run: async ({ io, fleet, signal }, { args, flags, given }) => {
    const { machines, complaints } = filterMachines(await fleet.listMachines(signal), args, flags.metadata)
    // Default to the original fleetctl's columns, plus host names on a terminal and cordons if there are any.
    const host = io.stdout.isTerminal && machines.some(({ hostName }) => hostName !== undefined) ? ['host'] : []
    const cordon = machines.some(({ cordon }) => cordon !== undefined) ? ['cordon'] : []
    const fields = given.fields ? flags.fields.split(',') : ['machine', 'ip', ...host, 'metadata', ...cordon]
    printTable(io, flags.output, {
      ...buildListTable(columnsFor(flags.full), fields, machines),
      withoutHeading: flags.noLegend,
      json: machines.map(({ id, primaryIp, hostName = null, metadata, cordon = null }) => {
        return { machine: id, ip: primaryIp || null, host: hostName, metadata, cordon }
      }),
    })
    return complaints.length > 0 ? printErrorLines({ io }, ...complaints) : exitCodes.done
  },
})
