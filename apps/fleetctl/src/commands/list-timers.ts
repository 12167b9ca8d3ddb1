/** `fleetctl list-timers`: when the timers of the cluster last ran and will run next. Not in the original. */

import {
  listTimers,
  type MachinesById,
  machineLabel,
  readKnownMachines,
  type TimerStatus,
} from '@cluster/fleet-ops/internal'
import { parseFleetName } from '@cluster/unit-file/internal'
import { printList } from '../print/messages.ts'
import { timerCells } from '../print/timers.ts'
import { buildListTable, defineListCommand, filterUnitRows, type ListColumns, unitListFlags } from '../shared/lists.ts'

const columnsFor = (machines: MachinesById, full: boolean): ListColumns<TimerStatus> => ({
  ...timerCells,
  machine: ({ machineId }) => machineLabel(machineId, machines, { full }),
  unit: ({ name }) => name,
  activates: ({ activates }) => activates,
})

const columns = columnsFor(new Map(), false)
const fields = Object.keys(columns)

export const command = defineListCommand({
  usage: '[--machine MACHINE] [--state RESULT] [NAME...]',
  description:
    'Lists the timers that are loaded or started, the next to elapse first. Times are local.\n' +
    'RESULT is that of the last run, on any machine; "fleetctl events UNIT" has the earlier ones.',
  examples: [
    { line: 'fleetctl list-timers', about: 'Did the backup run last night?' },
    { line: 'fleetctl list-timers --state failed', about: 'Only those whose last run has failed' },
  ],
  flags: unitListFlags(
    fields.join(),
    `Columns: ${fields.join(', ')}`,
    'Show only this result: success, failed, interrupted, running',
  ),
  columns,
  run: async (context, invocation) => {
    const { fleet, signal } = context
    const { flags } = invocation
    const [units, states, machines] = await Promise.all([
      fleet.listUnits(signal),
      fleet.listStates({}, signal),
      readKnownMachines(context),
    ])
    // Here a name without a suffix is first that of a timer.
    const timers = new Set(units.flatMap(({ name }) => [name, parseFleetName(name)?.template]))
    const args = invocation.args.map((arg) => (timers.has(`${arg}.timer`) ? `${arg}.timer` : arg))
    const { rows, exitCode } = await filterUnitRows(context, { ...invocation, args }, listTimers(units, states), {
      command: 'list-timers',
      machines,
      knownStates: ['success', 'failed', 'interrupted', 'running'],
      statesOf: ({ result }) => (result === undefined ? [] : [result]),
      missing: (unit) => `No timer ${unit.replace(/\.service$/, '')} is loaded`,
    })
    if (rows === undefined) return exitCode
    const table = buildListTable(columnsFor(machines, flags.full), flags.fields.split(','), rows)
    printList(context, flags, { ...table, json: rows.map(jsonOf) })
    return exitCode
  },
})

/** A timer for `--output json`. Scripts rely on these keys. */
function jsonOf({ name, activates, machineId, nextMs, lastMs, result, reason }: TimerStatus): unknown {
  const [next, last] = [nextMs, lastMs].map((timeMs) => (timeMs === undefined ? null : new Date(timeMs).toJSON()))
  return {
    unit: name,
    activates,
    machine: machineId ?? null,
    next,
    last,
    result: result ?? null,
    reason: reason ?? null,
  }
}
