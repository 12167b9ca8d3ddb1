/** `fleetctl list-units`: lists systemd's state of each unit on each machine, and the reasons for failures. */

import { renderLines } from '@cluster/cli'
import { type FleetUnitState, type UnitStatus, unitStatusOf } from '@cluster/fleet-api'
import {
  type MachinesById,
  machineLabel,
  readKnownMachines,
  readUnitStatuses,
  renderFailureReasons,
  systemdStates,
} from '@cluster/fleet-ops/internal'
import { shortHash } from '@cluster/unit-file/internal'
import type { FleetContext } from '../context.ts'
import { unitCompletionArgs } from '../flags.ts'
import { printList } from '../print/messages.ts'
import { hasPortsOrCheck, renderPorts, renderReady, renderUptime } from '../print/readiness.ts'
import { machineFormatFor } from '../print/text-style.ts'
import { buildListTable, defineListCommand, filterUnitRows, type ListColumns, unitListFlags } from '../shared/lists.ts'

type Row = FleetUnitState & { readonly status: UnitStatus }

const originalFields = ['unit', 'machine', 'active', 'sub']
const readinessFields = ['ready', 'ports', 'uptime', 'restarts']

type ColumnStyle = { readonly full?: boolean; readonly format?: typeof machineLabel; readonly nowMs?: number }

const columnsFor = (
  machines: MachinesById,
  { full = false, format = machineLabel, nowMs = 0 }: ColumnStyle,
): ListColumns<Row> => ({
  unit: ({ name }) => name,
  machine: ({ machineId }) => format(machineId, machines, { full }),
  host: ({ machineId }) => machines.get(machineId)?.hostName ?? '-',
  ip: ({ machineId }) => machines.get(machineId)?.primaryIp || '-',
  load: ({ loadState }) => loadState || '-',
  active: ({ activeState }) => activeState || '-',
  sub: ({ subState }) => subState || '-',
  hash: ({ hash }) => (full ? hash : shortHash(hash)) || '-',
  ready: ({ status }) => renderReady(status),
  ports: renderPorts,
  uptime: (state) => renderUptime(state, nowMs),
  restarts: ({ report }) => String(report?.restarts ?? 0),
  reason: ({ status }) => status.reason?.text ?? '-',
})

export const command = defineListCommand({
  usage: '[--state STATE] [--machine MACHINE] [NAME...]',
  description:
    'Shows one line for each unit and machine, and below the list why units are unhealthy.\n' +
    'READY, PORTS, UPTIME and RESTARTS are added on a terminal, and in a pipe if a unit has a port or a check.\n' +
    'Units without a machine are not listed: see "list-unit-files".',
  examples: [
    { line: 'fleetctl list-units --state failed', about: 'What is broken, and why' },
    { line: "fleetctl list-units 'web-*' --machine m2", about: 'Some units of one machine' },
    { line: 'fleetctl list-units --output json', about: 'For a script' },
  ],
  flags: unitListFlags(
    originalFields.join(),
    `Columns: ${Object.keys(columnsFor(new Map(), {})).join(', ')}`,
    'Show only this state: active, failed, running, ready, not-ready, ...',
  ),
  completionsFrom: unitCompletionArgs,
  quadlet: 'inspect',
  columns: columnsFor(new Map(), {}),
  run: async (context, invocation) => {
    const { io, fleet, signal } = context
    const { flags, given } = invocation
    const [states, machines] = await Promise.all([fleet.listStates({}, signal), readKnownMachines(context)])
    // The four columns of the original need no unit files, which are most of a large cluster's data.
    const needsUnits =
      flags.output === 'json' || given.fields || given.state || io.stdout.isTerminal || states.some(hasPortsOrCheck)
    const statuses = needsUnits ? await readUnitStatuses(context, states) : []
    const byState = new Map(statuses.map((status) => [status.state, status]))
    const all = states.map((state): Row => ({ ...state, status: byState.get(state) ?? unitStatusOf({ state }) }))
    const { rows, exitCode } = await filterUnitRows(context, invocation, all, {
      command: 'list-units',
      machines,
      knownStates: [...systemdStates, 'ready', 'not-ready'],
      statesOf: (state) => [
        state.loadState,
        state.activeState,
        state.subState,
        ...(state.status.kind === 'loaded' ? [] : [state.status.isReady ? 'ready' : 'not-ready']),
      ],
      missing: (unit) => `No machine has ${unit}`,
    })
    if (rows === undefined) return exitCode
    // Scripts for the original fleetctl rely on its four columns.
    const isScript = flags.noLegend || flags.full || flags.output === 'plain'
    const isTerminal = io.stdout.isTerminal && flags.output !== 'plain'
    const showsReadiness = isTerminal ? rows.length > 0 : !isScript && rows.some(hasPortsOrCheck)
    const fields = !given.fields && showsReadiness ? [...originalFields, ...readinessFields] : flags.fields.split(',')
    const style = { full: flags.full, format: machineFormatFor(context), nowMs: context.clock.nowMs() }
    printList(context, flags, {
      ...buildListTable(columnsFor(machines, style), fields, rows),
      json: rows.map((state) => ({
        unit: state.name,
        machine: state.machineId,
        ip: machines.get(state.machineId)?.primaryIp || null,
        host: machines.get(state.machineId)?.hostName ?? null,
        load: state.loadState,
        active: state.activeState,
        sub: state.subState,
        hash: state.hash,
        status: state.status.kind,
        ready: state.status.isReady,
        health: state.status.kind === 'loaded' ? null : (state.report?.health ?? null),
        ports: state.report?.ports ?? {},
        // `toJSON` gives null for an absent or impossible time.
        startedAt: new Date(state.report?.startedAtMs ?? Number.NaN).toJSON(),
        restarts: state.report?.restarts ?? 0,
        reason: state.status.reason ?? null,
      })),
    })
    if (flags.output === 'table' && !flags.noLegend && !fields.includes('reason')) printReasons(context, rows, machines)
    return exitCode
  },
})

/** Print failure reasons for at most this many units. */
const troubledMax = 10

/** Prints failure reasons to stderr, not in a new column, because scripts rely on the original fleetctl's columns. */
function printReasons({ io }: FleetContext, states: readonly Row[], machines: MachinesById): void {
  const troubled = new Map<string, FleetUnitState[]>()
  for (const state of states) {
    const reported = state.status.reason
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
