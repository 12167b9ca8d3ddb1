/** `fleetctl status` without a unit: the health of the whole cluster on one screen. Not in the original. */

import { exitCodes, printJson, renderLines } from '@cluster/cli'
import type { FleetStoreMembership } from '@cluster/fleet-api'
import {
  type ClusterStatus,
  explainedUnitsMax,
  formatUtcMinute,
  machineLabel,
  pluralize,
  problemKinds,
  readClusterStatus,
  withMachineLabels,
} from '@cluster/fleet-ops'
import type { FleetContext } from '../context.ts'

/** For each kind of problem, the command that lists all of them. */
const listCommands = {
  store: 'store',
  away: 'status --output json',
  certificate: 'status --output json',
  engine: 'engine',
  brake: 'brake',
  machine: 'list-machines --fields machine,cordon',
  failed: 'list-units --state failed',
  waiting: 'list-unit-files',
} as const

const shownPerKindMax = explainedUnitsMax
const reasonsMax = 3

/** Prints the cluster's health as text or JSON. Returns exit code 1 if the cluster has a problem. */
export async function printClusterStatus(context: FleetContext, form: 'json' | 'text'): Promise<number> {
  const status = await readClusterStatus(context)
  if (form === 'json') printJson(context.io, jsonOf(status))
  else context.io.stdout.write(renderLines([...summaryLines(status), ...problemLines(status)]))
  return status.kind === 'available' && status.problems.length === 0 ? exitCodes.done : exitCodes.failed
}

/** The cluster status for `--output json`. Scripts rely on these keys. */
function jsonOf(status: ClusterStatus): unknown {
  if (status.kind === 'no-quorum') return { store: status.store, troubles: status.problems }
  const { machines, engine = null, store = null, certificates, counts, problems } = status
  return { machines: machines.size, engine, store, certificates, ...counts, troubles: problems }
}

function summaryLines(status: ClusterStatus): readonly (string | undefined)[] {
  if (status.kind === 'no-quorum') return [storeLine(status.store), 'Units keep running where they are.']
  const { machines, engine, store, certificates } = status
  const { units, running, pulling, waiting, failed } = status.counts
  const [expiry] = certificates.map(({ notAfter }) => formatUtcMinute(notAfter)).sort()
  return [
    `${pluralize(machines.size, 'machine')}${engine === undefined ? '' : `; ${machineLabel(engine, machines)} places units`}`,
    store && storeLine(store),
    expiry && `${pluralize(certificates.length, 'certificate')}: good until ${expiry} or longer`,
    `${pluralize(units, 'unit')}: ${running} running, ${pulling === 0 ? '' : `${pulling} pulling, `}${waiting} waiting, ${failed} failed`,
  ]
}

function storeLine({ mayFail, members }: FleetStoreMembership): string {
  const state = mayFail < 0 ? `no changes until ${-mayFail} more can be reached` : `${mayFail || 'none'} may fail`
  return `${pluralize(members.length, 'store member')}: ${state}`
}

function problemLines(status: ClusterStatus): readonly string[] {
  if (status.problems.length === 0) return ['Everything is well.']
  const machines = status.kind === 'available' ? status.machines : undefined
  return problemKinds.flatMap((kind) => {
    const all = status.problems.filter((problem) => problem.kind === kind)
    const lines = all
      .slice(0, shownPerKindMax)
      .flatMap(({ message, reasons = [], next }) => [
        '',
        ...[message, ...reasons.slice(0, reasonsMax).map((reason) => `  ${reason}`)].map((line) =>
          withMachineLabels(line, machines),
        ),
        `  -> ${next.replace(/\b([\da-f]{8})[\da-f]{24}\b/, '$1')}`,
      ])
    const more = all.length - shownPerKindMax
    return more > 0 ? [...lines, '', `${more} more: fleetctl ${listCommands[kind]}`] : lines
  })
}
