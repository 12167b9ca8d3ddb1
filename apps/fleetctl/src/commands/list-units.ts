/** `fleetctl list-units`: lists systemd's state of each unit on each machine, and the reasons for failures. */
import { type Invocation, listFlag, outputFlag, printTable, stringFlag } from '@cluster/cli'
import type { FleetUnitState } from '@cluster/fleet-api'
import { type MachinesById, machineLabel, machinesById, reasonLines, systemdStates } from '@cluster/fleet-ops'
import { shortHash } from '@cluster/unit-file'
import { filterRows } from '../arguments/list-filter.ts'
import type { FleetContext } from '../context.ts'
import { fullFlag, machineFilterFlag, noLegendFlag, unitCompletions, watchFlag } from '../flags.ts'
import { listCommand } from '../fleet-command.ts'
import { printFailure } from '../print/failure.ts'
import { type Column, chooseColumns, printFieldsError, tableOf } from '../print/fields.ts'

const columnsFor = (machines: MachinesById, full: boolean): readonly Column<FleetUnitState>[] => [
  { name: 'unit', cell: ({ name }) => name },
  { name: 'machine', cell: ({ machineId }) => machineLabel(machineId, machines, { full }) },
  { name: 'load', cell: ({ loadState }) => loadState || '-' },
  { name: 'active', cell: ({ activeState }) => activeState || '-' },
  { name: 'sub', cell: ({ subState }) => subState || '-' },
  { name: 'hash', cell: ({ hash }) => (full ? hash : shortHash(hash)) || '-' },
  { name: 'reason', cell: ({ report }) => report?.reason?.text ?? '-' },
]

const listUnitsFlags = {
  fields: stringFlag({
    placeholder: 'LIST',
    default: 'unit,machine,active,sub',
    help: 'Columns: unit, machine, load, active, sub, hash, reason',
  }),
  full: fullFlag,
  machine: machineFilterFlag,
  noLegend: noLegendFlag,
  output: outputFlag,
  state: listFlag({ placeholder: 'STATE', help: 'Show only this state: active, failed, running, ...' }),
  watch: watchFlag,
}

export const command = listCommand({
  usage: '[--state STATE] [--machine MACHINE] [UNIT|PATTERN]...',
  description:
    'Shows one line for each unit and machine, and below the list why units are in trouble.\n' +
    'Units without a machine are not listed: see "list-unit-files".',
  examples: [
    { line: 'fleetctl list-units --state failed', about: 'What is broken, and why' },
    { line: "fleetctl list-units 'web-*' --machine m2", about: 'Some units of one machine' },
    { line: 'fleetctl list-units --output json', about: 'For a script' },
  ],
  flags: listUnitsFlags,
  completionsFrom: unitCompletions,
  run,
})

async function run(context: FleetContext, invocation: Invocation<typeof listUnitsFlags>): Promise<number> {
  const { io, fleet, signal } = context
  const { flags } = invocation
  const full = flags.full
  const fields = flags.fields
  const checked = chooseColumns(fields, columnsFor(new Map(), full))
  if (!checked.ok) return printFieldsError(io, flags, checked.error)
  try {
    const [all, listed] = await Promise.all([fleet.listStates({}, signal), fleet.listMachines(signal)])
    const machines = machinesById(listed)
    const filtered = filterRows(context, all, {
      command: 'list-units',
      invocation,
      machines,
      knownStates: systemdStates,
      look: ({ name, machineId, loadState, activeState, subState }) => ({
        unit: name,
        machineId,
        states: [loadState, activeState, subState],
      }),
      missing: (unit) => `No machine has ${unit}`,
    })
    if (!filtered.ok) return filtered.error
    const { rows: states, exitCode } = filtered.value
    const chosen = chooseColumns(fields, columnsFor(machines, full))
    if (!chosen.ok) return 1
    const form = flags.output
    const withoutHeading = flags.noLegend
    printTable(io, form, {
      ...tableOf(chosen.value, states),
      withoutHeading,
      json: states.map((state) => ({
        unit: state.name,
        machine: state.machineId,
        ip: machines.get(state.machineId)?.primaryIp || null,
        load: state.loadState,
        active: state.activeState,
        sub: state.subState,
        hash: state.hash,
        reason: state.report?.reason ?? null,
      })),
    })
    const isTold = chosen.value.some(({ name }) => name === 'reason')
    if (form === 'table' && !withoutHeading && !isTold) printReasons(context, states, machines)
    return exitCode
  } catch (error) {
    return printFailure(context, 'Error retrieving list of units from repository: ', error)
  }
}

/** Print reasons for at most this many units. */
const troubledMax = 10

/** Prints the reasons to stderr instead of adding a column, because scripts rely on the original's columns. */
function printReasons({ io }: FleetContext, states: readonly FleetUnitState[], machines: MachinesById): void {
  const troubled = new Map<string, FleetUnitState[]>()
  for (const state of states) {
    if (state.report?.reason === undefined) continue
    const { log: _, ...reason } = state.report.reason
    troubled.set(state.name, [...(troubled.get(state.name) ?? []), { ...state, report: { reason } }])
  }
  if (troubled.size === 0) return
  const lines = [...troubled]
    .slice(0, troubledMax)
    .flatMap(([name, each]) => reasonLines(name, each, { cell: (id) => machineLabel(id, machines) }))
  const left = troubled.size - troubledMax
  const more = left > 0 ? [`${left} more: fleetctl list-units --fields unit,machine,reason`] : []
  io.stderr.write(['', ...lines, ...more].map((line) => `${line}\n`).join(''))
}
