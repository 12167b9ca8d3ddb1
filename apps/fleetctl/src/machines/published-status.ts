/** Prints a unit's status without systemctl, for remote machines and for those that run units as plain processes. */

import { type FleetUnit, type FleetUnitState, isUnitRunning, unitStatusOf } from '@cluster/fleet-api'
import {
  findLogHost,
  formatJournalShort,
  machineLabel,
  machinesById,
  renderFailureDetails,
  storedUnitSource,
  type UnitLogLine,
} from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { hasPortsOrCheck, renderPorts, renderReady, renderUptime } from '../print/readiness.ts'
import { readTimerRows } from '../print/timers.ts'

/** The state directory of a machine's process supervisor (used instead of systemd), if `--process-dir` lists it. */
export async function findSupervisorDir(
  { host, settings }: Pick<FleetContext, 'host' | 'settings'>,
  machineId: string,
): Promise<string | undefined> {
  const folders = settings.processDir.split(',')
  return (await host.processMachines(folders.filter((folder) => folder !== ''))).get(machineId)
}

/** Exit code of systemctl for a unit that is not active. */
export const notActive = 3

type PublishedStatus = {
  readonly unit: FleetUnit
  readonly machineId: string
  /** `Description=` with specifiers expanded. Default: the unexpanded value. */
  readonly description?: string | undefined
  /** Describes the unit manager, if it is not systemd. */
  readonly manager?: string
}

/** Prints the unit's published state and latest log lines, in the layout of `systemctl status`. */
export async function printReportedUnitStatus(
  context: FleetContext,
  { unit, machineId, description: filledIn, manager }: PublishedStatus,
  log: AsyncIterable<UnitLogLine> | Iterable<UnitLogLine>,
): Promise<number> {
  const { io, fleet, clock, signal } = context
  const { name, options } = unit
  const [[state], machines] = await Promise.all([
    fleet.listStates({ unit: name, machineId }, signal),
    fleet.listMachines(signal),
  ])
  const description =
    filledIn ?? options.findLast((option) => option.section === 'Unit' && option.name === 'Description')?.value
  const isActive = state !== undefined && isUnitRunning(state)
  const [text = '', ...details] = renderUnitFailureReason(unit, state)
  const rows = [
    ['Loaded', state?.loadState ?? 'unknown: its machine has published nothing yet'],
    ['Active', state === undefined ? 'unknown' : `${state.activeState} (${state.subState})`],
    ...(text === '' ? [] : [['Reason', text], ...details.map((detail) => ['', detail])]),
    ...readinessRows(unit, state, clock.nowMs()),
    ...(await readTimerRows(context, unit, machineId)),
    ['Machine', machineLabel(machineId, machinesById(machines))],
    ...(manager === undefined ? [] : [['Manager', manager]]),
  ]
  io.stdout.write(`${isActive ? '●' : '○'} ${name}${description === undefined ? '' : ` - ${description}`}\n`)
  for (const [label = '', value] of rows) {
    io.stdout.write(`${label.padStart(11)}${label === '' ? ' ' : ':'} ${value}\n`)
  }
  const machine = findLogHost(machineId, machines)
  let isFirst = true
  for await (const entry of log) {
    io.stdout.write(`${isFirst ? '\n' : ''}${formatJournalShort(entry, machine)}\n`)
    isFirst = false
  }
  return isActive ? 0 : notActive
}

/** The labels and values that `status` adds for a unit with `Port=` or `HealthCheck=`. */
export function readinessRows(
  unit: FleetUnit,
  state: FleetUnitState | undefined,
  nowMs: number,
): readonly (readonly [string, string])[] {
  if (state === undefined || !hasPortsOrCheck(state)) return []
  const status = unitStatusOf({ unit, state })
  const rows = {
    Ready: status.reason?.kind === 'not-ready' ? `no: ${status.reason.text}` : renderReady(status),
    Ports: renderPorts(state),
    Uptime: renderUptime(state, nowMs),
    Restarts: String(state.report?.restarts ?? '-'),
  }
  return Object.entries(rows).filter(([, value]) => value !== '-')
}

/** Formats the agent's reason why the unit failed or waits, without log lines: `status` prints those itself. */
export function renderUnitFailureReason(unit: FleetUnit, state: FleetUnitState | undefined): readonly string[] {
  const { reason } = unitStatusOf({ state })
  // The row "Ready" has the result of the health check.
  return reason === undefined || reason.kind === 'not-ready'
    ? []
    : [reason.text, ...renderFailureDetails({ ...reason, log: [] }, storedUnitSource(unit))]
}
