/** `fleetctl list-units`: lists systemd's state of each unit on each machine, and the reasons for failures. */

import { printTable, renderLines } from '@cluster/cli'
import type { FleetUnitState } from '@cluster/fleet-api'
import {
  type MachinesById,
  machineLabel,
  readKnownMachines,
  renderFailureReasons,
  systemdStates,
} from '@cluster/fleet-ops'
import { shortHash } from '@cluster/unit-file'
import type { FleetContext } from '../context.ts'
import { unitCompletionArgs } from '../flags.ts'
import { machineFormatFor } from '../print/text-style.ts'
import { buildListTable, defineListCommand, filterUnitRows, type ListColumns, unitListFlags } from '../shared/lists.ts'

const reasonOf = ({ report }: FleetUnitState) => report?.reason ?? report?.restartLoop

const columnsFor = (machines: MachinesById, full: boolean, format = machineLabel): ListColumns<FleetUnitState> => ({
  unit: ({ name }) => name,
  machine: ({ machineId }) => format(machineId, machines, { full }),
  host: ({ machineId }) => machines.get(machineId)?.hostName ?? '-',
  load: ({ loadState }) => loadState || '-',
  active: ({ activeState }) => activeState || '-',
  sub: ({ subState }) => subState || '-',
  hash: ({ hash }) => (full ? hash : shortHash(hash)) || '-',
  restarts: ({ report }) => String(report?.restarts ?? 0),
  reason: (state) => reasonOf(state)?.text ?? '-',
})

export const command = defineListCommand({
  usage: '[--state STATE] [--machine MACHINE] [UNIT|PATTERN]...',
  description:
    'Shows one line for each unit and machine, and below the list why units are in trouble.\n' +
    'Units without a machine are not listed: see "list-unit-files".',
  examples: [
    { line: 'fleetctl list-units --state failed', about: 'What is broken, and why' },
    { line: "fleetctl list-units 'web-*' --machine m2", about: 'Some units of one machine' },
    { line: 'fleetctl list-units --output json', about: 'For a script' },
  ],
  flags: unitListFlags(
    'unit,machine,active,sub',
    'Columns: unit, machine, host, load, active, sub, hash, restarts, reason',
    'Show only this state: active, failed, running, ...',
  ),
  completionsFrom: unitCompletionArgs,
  columns: columnsFor(new Map(), false),
  run: async (context, invocation) => {
    const { io, fleet, signal } = context
    const { flags } = invocation
    const fields = flags.fields.split(',')
    const [all, machines] = await Promise.all([fleet.listStates({}, signal), readKnownMachines(context)])
    const { rows, exitCode } = filterUnitRows(context, invocation, all, {
      command: 'list-units',
      machines,
      knownStates: systemdStates,
      statesOf: ({ loadState, activeState, subState }) => [loadState, activeState, subState],
      missing: (unit) => `No machine has ${unit}`,
    })
    if (rows === undefined) return exitCode
    printTable(io, flags.output, {
      ...buildListTable(columnsFor(machines, flags.full, machineFormatFor(context)), fields, rows),
      withoutHeading: flags.noLegend,
      json: rows.map((state) => ({
        unit: state.name,
        machine: state.machineId,
        ip: machines.get(state.machineId)?.primaryIp || null,
        host: machines.get(state.machineId)?.hostName ?? null,
        load: state.loadState,
        active: state.activeState,
        sub: state.subState,
        hash: state.hash,
        restarts: state.report?.restarts ?? 0,
        reason: reasonOf(state) ?? null,
      })),
    })
    if (flags.output === 'table' && !flags.noLegend && !fields.includes('reason')) printReasons(context, rows, machines)
    return exitCode
  },
})

/** Print failure reasons for at most this many units. */
const troubledMax = 10

/** Prints failure reasons to stderr, not in a new column, because scripts rely on the original fleetctl's columns. */
function printReasons({ io }: FleetContext, states: readonly FleetUnitState[], machines: MachinesById): void {
  const troubled = new Map<string, FleetUnitState[]>()
  for (const state of states) {
    const reported = reasonOf(state)
    if (reported === undefined) continue
    const { log: _, ...reason } = reported
    troubled.set(state.name, [...(troubled.get(state.name) ?? []), { ...state, report: { reason } }])
  }
  if (troubled.size === 0) return
  const lines = [...troubled]
    .slice(0, troubledMax)
    .flatMap(([name, each]) => renderFailureReasons(name, each, { cell: (id) => machineLabel(id, machines) }))
  const left = troubled.size - troubledMax
  const more = left > 0 ? [`${left} more: fleetctl list-units --fields unit,machine,reason`] : []
  io.stderr.write(renderLines(['', ...lines, ...more]))
}
