/**
 * `status` and `journal` without systemctl and journalctl: from a machine's published state, and from the log directory
 * of a local supervisor (`unit_manager = process`).
 */

import type { FleetUnit } from '@cluster/fleet-api'
import {
  formatShort,
  journalFormats,
  logHostOf,
  machineLabel,
  machinesById,
  reasonDetails,
  storedSource,
  type UnitLogLine,
} from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'

/** The supervisor directory of a machine, if `--process-dir` lists it. */
export async function processFolderOf(
  { host, settings }: Pick<FleetContext, 'host' | 'settings'>,
  machineId: string,
): Promise<string | undefined> {
  const folders = settings.processDir.split(',')
  return (await host.processMachines(folders.filter((folder) => folder !== ''))).get(machineId)
}

type UnitPlace = { readonly name: string; readonly machineId: string; readonly folder: string }

export type ProcessLogRequest = UnitPlace & {
  readonly lines?: number
  readonly sinceMs?: number
  readonly follow: boolean
  /** A value of `journalctl --output`. */
  readonly form: string
}

/** Prints the latest entries, and with `follow` new ones until Ctrl-C. Returns the exit code. */
export async function printProcessLog(context: FleetContext, request: ProcessLogRequest): Promise<number> {
  const { io, host, fleet, signal } = context
  const render = journalFormats.get(request.form)
  if (render === undefined) {
    io.stderr.write(
      `The log of ${request.name} cannot be printed as "${request.form}": its fleetd runs units as processes\n` +
        `Use --output with one of ${[...journalFormats.keys()].join(', ')}.\n`,
    )
    return 1
  }
  const { folder, name, machineId, form: _, ...query } = request
  const machine = logHostOf(machineId, await fleet.listMachines(signal))
  for await (const entry of host.readProcessLog({ ...query, directory: folder, unit: name, signal })) {
    io.stdout.write(`${render(entry, machine)}\n`)
  }
  return 0
}

/** Exit code of systemctl for a unit that is not active. */
const notActive = 3

export type PublishedStatus = {
  readonly unit: FleetUnit
  readonly machineId: string
  /** `Description=` with specifiers expanded. Default: the unexpanded value. */
  readonly description?: string | undefined
  /** Describes the unit manager, if it is not systemd. */
  readonly manager?: string
}

/** Prints the unit's published state and latest log lines, in the layout of `systemctl status`. */
export async function printPublishedStatus(
  { io, fleet, signal }: FleetContext,
  { unit, machineId, description: filledIn, manager }: PublishedStatus,
  log: AsyncIterable<UnitLogLine> | Iterable<UnitLogLine>,
): Promise<number> {
  const { name, options } = unit
  const [[state], machines] = await Promise.all([
    fleet.listStates({ unit: name, machineId }, signal),
    fleet.listMachines(signal),
  ])
  const description =
    filledIn ?? options.findLast((option) => option.section === 'Unit' && option.name === 'Description')?.value
  const isActive = state?.activeState === 'active' || state?.activeState === 'reloading'
  // Drop the reason's log lines; the log is printed below.
  const { log: _, ...reason } = state?.report?.reason ?? {}
  const [text = '', ...details] = 'text' in reason ? [reason.text, ...reasonDetails(reason, storedSource(unit))] : []
  const rows = [
    ['Loaded', state?.loadState ?? 'unknown: its machine has published nothing yet'],
    ['Active', state === undefined ? 'unknown' : `${state.activeState} (${state.subState})`],
    ...(text === '' ? [] : [['Reason', text], ...details.map((detail) => ['', detail])]),
    ['Machine', machineLabel(machineId, machinesById(machines))],
    ...(manager === undefined ? [] : [['Manager', manager]]),
  ]
  io.stdout.write(`${isActive ? '●' : '○'} ${name}${description === undefined ? '' : ` - ${description}`}\n`)
  for (const [label = '', value] of rows) {
    io.stdout.write(`${label.padStart(11)}${label === '' ? ' ' : ':'} ${value}\n`)
  }
  const machine = logHostOf(machineId, machines)
  let isFirst = true
  for await (const entry of log) {
    io.stdout.write(`${isFirst ? '\n' : ''}${formatShort(entry, machine)}\n`)
    isFirst = false
  }
  return isActive ? 0 : notActive
}

/** {@link printPublishedStatus} for a unit of a local supervisor. */
export async function printProcessStatus(
  context: FleetContext,
  { unit, machineId, folder }: { readonly unit: FleetUnit; readonly machineId: string; readonly folder: string },
): Promise<number> {
  const { host, signal } = context
  const description = await host.describeProcess(folder, unit.name)
  const status = { unit, machineId, description, manager: `processes of fleetd, in ${folder}` }
  return await printPublishedStatus(
    context,
    status,
    host.readProcessLog({ directory: folder, unit: unit.name, lines: 10, signal }),
  )
}
