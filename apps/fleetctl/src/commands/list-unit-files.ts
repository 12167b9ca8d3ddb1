/** `fleetctl list-unit-files`: lists all stored units, with their target state and machine. */

import { type Invocation, listFlag, outputFlag, printTable, stringFlag } from '@cluster/cli'
import type { FleetUnit } from '@cluster/fleet-api'
import { isGlobal, type MachinesById, machineLabel, machinesById } from '@cluster/fleet-ops'
import { targetStates } from '@cluster/scheduler'
import { hashOptions, shortHash } from '@cluster/unit-file'
import { filterRows } from '../arguments/list-filter.ts'
import type { FleetContext } from '../context.ts'
import { fullFlag, machineFilterFlag, noLegendFlag, unitCompletions, watchFlag } from '../flags.ts'
import { listCommand } from '../fleet-command.ts'
import { printFailure } from '../print/failure.ts'
import { type Column, chooseColumns, printFieldsError, tableOf } from '../print/fields.ts'

type Row = {
  readonly unit: FleetUnit
  readonly hash: string
  readonly description: string
  readonly isGlobal: boolean
}

const rowOf = (unit: FleetUnit): Row => ({
  unit,
  hash: hashOptions(unit.options),
  description: unit.options.find(({ section, name }) => section === 'Unit' && name === 'Description')?.value ?? '',
  isGlobal: isGlobal(unit.name, unit.options),
})

function columnsFor(machines: MachinesById, full: boolean): readonly Column<Row>[] {
  const target = (row: Row): string => (row.isGlobal ? 'global' : machineLabel(row.unit.machineId, machines, { full }))
  return [
    { name: 'unit', cell: ({ unit }) => unit.name },
    { name: 'hash', cell: ({ hash }) => (full ? hash : shortHash(hash)) },
    { name: 'dstate', cell: ({ unit }) => unit.targetState || '-' },
    { name: 'state', cell: (row) => (row.isGlobal ? '-' : row.unit.currentState || '-') },
    { name: 'target', cell: target },
    { name: 'tmachine', cell: target },
    { name: 'global', cell: (row) => String(row.isGlobal) },
    { name: 'desc', cell: ({ description }) => description || '-' },
  ]
}

const listUnitFilesFlags = {
  fields: stringFlag({
    placeholder: 'LIST',
    default: 'unit,hash,dstate,state,target',
    help: 'Columns: unit, hash, dstate, state, target, global, desc',
  }),
  full: fullFlag,
  machine: machineFilterFlag,
  noLegend: noLegendFlag,
  output: outputFlag,
  state: listFlag({ placeholder: 'STATE', help: 'Show only this state: inactive, loaded or launched' }),
  watch: watchFlag,
}

export const command = listCommand({
  usage: '[--state STATE] [--machine MACHINE] [UNIT|PATTERN]...',
  description: 'DSTATE is the state that you asked for, STATE the current state, TARGET the chosen machine.',
  examples: [
    { line: 'fleetctl list-unit-files --state inactive', about: 'Units that nobody has started' },
    { line: 'fleetctl list-unit-files --fields unit --no-legend', about: 'Only names, for a script' },
  ],
  flags: listUnitFilesFlags,
  completionsFrom: unitCompletions,
  run,
})

async function run(context: FleetContext, invocation: Invocation<typeof listUnitFilesFlags>): Promise<number> {
  const { io, fleet, signal } = context
  const { flags } = invocation
  const full = flags.full
  const fields = flags.fields
  const checked = chooseColumns(fields, columnsFor(new Map(), full))
  if (!checked.ok) return printFieldsError(io, flags, checked.error)
  if (checked.value.some(({ name }) => name === 'tmachine')) {
    io.stderr.write('WARNING: The "tmachine" field is deprecated. Use "target" instead\n')
  }
  try {
    const [units, listed] = await Promise.all([fleet.listUnits(signal), fleet.listMachines(signal)])
    const machines = machinesById(listed)
    const chosen = chooseColumns(fields, columnsFor(machines, full))
    if (!chosen.ok) return 1
    const filtered = filterRows(context, units.map(rowOf), {
      command: 'list-unit-files',
      invocation,
      machines,
      knownStates: targetStates,
      look: ({ unit, isGlobal: isEverywhere }) => ({
        unit: unit.name,
        machineId: unit.machineId,
        states: [unit.targetState ?? '', isEverywhere ? '' : (unit.currentState ?? '')],
      }),
      missing: (unit) => `${unit} is not in the cluster`,
    })
    if (!filtered.ok) return filtered.error
    const { rows, exitCode } = filtered.value
    printTable(io, flags.output, {
      ...tableOf(chosen.value, rows),
      withoutHeading: flags.noLegend,
      json: rows.map((row) => ({
        unit: row.unit.name,
        hash: row.hash,
        targetState: row.unit.targetState ?? null,
        currentState: row.isGlobal ? null : (row.unit.currentState ?? null),
        machine: row.unit.machineId ?? null,
        ip: machines.get(row.unit.machineId ?? '')?.primaryIp || null,
        global: row.isGlobal,
        description: row.description,
      })),
    })
    return exitCode
  } catch (error) {
    return printFailure(context, 'Error retrieving list of units from repository: ', error)
  }
}
