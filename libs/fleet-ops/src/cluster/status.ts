/** The health of a whole cluster: counts, and the problems that need an operator's attention. */
import {
  catchUnsupportedRoute,
  type FleetCertificate,
  type FleetMachine,
  type FleetStoreMembership,
  type FleetUnit,
  type FleetUnitState,
} from '@cluster/fleet-api/browser'
import { isClusterError } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import type { OpsContext } from '../context.ts'
import { groupPlacementReasons } from '../explain/machine-reasons.ts'
import { pluralize } from '../text.ts'
import { deriveUnitFailureReason } from '../wait/unit-status.ts'
import { isGlobalUnit } from './cluster-snapshot.ts'
import { type MachinesById, machinesById } from './machine-label.ts'

/** The kinds of problems, most urgent first. */
export const problemKinds = ['store', 'away', 'certificate', 'engine', 'brake', 'machine', 'failed', 'waiting'] as const

/** Something that needs an operator's attention. The keys are part of the JSON output of `fleetctl status`. */
export type ClusterProblem = {
  readonly kind: (typeof problemKinds)[number]
  /** The unit name, machine ID or store member ID. */
  readonly about?: string
  readonly message: string
  /** Why a waiting unit cannot be scheduled, most frequent reason first. */
  readonly reasons?: readonly string[]
  /** The command that shows more or fixes the problem. */
  readonly next: string
}

export type UnitCounts = {
  readonly units: number
  readonly running: number
  readonly waiting: number
  readonly failed: number
  /** Units that are pulling a container image. */
  readonly pulling: number
}

export type ClusterStatus =
  /** Without a quorum of the store, nothing else can be read. */
  | { readonly kind: 'no-quorum'; readonly store: FleetStoreMembership; readonly problems: readonly ClusterProblem[] }
  | {
      readonly kind: 'available'
      /** Absent if the store is external or has a single member. */
      readonly store: FleetStoreMembership | undefined
      readonly machines: MachinesById
      /** The ID of the engine's leader; absent if there is none, or the server is the original fleetd. */
      readonly engine: string | undefined
      /** Certificates of the machines that are up. */
      readonly certificates: readonly FleetCertificate[]
      readonly counts: UnitCounts
      /** Empty if the cluster is healthy. */
      readonly problems: readonly ClusterProblem[]
    }

/** Ask fleetd why a unit is not scheduled for at most this many units, because each costs a request. */
export const explainedUnitsMax = 8

/** Reads the store's members, machines, units and certificates, and lists what is wrong. @throws FleetApiError */
export async function readClusterStatus(context: OpsContext): Promise<ClusterStatus> {
  const { fleet, signal, clock = systemClock } = context
  const store = await readStore(context)
  const problems = [...storeProblems(store?.members ?? [])]
  if (store !== undefined && store.mayFail < 0) return { kind: 'no-quorum', store, problems }
  const [listed, units, states, engine, brake, allCertificates] = await Promise.all([
    fleet.listMachines(signal),
    fleet.listUnits(signal),
    fleet.listStates({}, signal),
    catchUnsupportedRoute(fleet.engine(signal)),
    catchUnsupportedRoute(fleet.brake(signal)),
    catchUnsupportedRoute(fleet.certificates(signal)),
  ])
  const machines = machinesById(listed)
  const certificates = allCertificates === 'unsupported' ? [] : allCertificates
  const { counts, unscheduled, held, failed } = classifyUnits(units, states, machines)
  problems.push(...certificateProblems(certificates, machines, clock.nowMs()))
  if (engine !== 'unsupported' && engine.machineId === undefined) {
    const message = 'no machine places units now; another one takes over within seconds'
    problems.push({ kind: 'engine', message, next: 'fleetctl engine' })
  }
  if (brake !== 'unsupported' && brake.kind === 'held')
    problems.push({ kind: 'brake', message: `the brake holds: ${brake.text}`, next: 'fleetctl brake' })
  return {
    kind: 'available',
    store,
    machines,
    engine: engine === 'unsupported' ? undefined : engine.machineId,
    certificates: certificates.filter(({ machineId }) => machines.has(machineId)),
    counts,
    problems: [
      ...problems,
      ...listed.flatMap(cordonProblem),
      ...failed.map((state) => stateProblem('failed', state)),
      ...held.map((state) => stateProblem('waiting', state)),
      ...(await Promise.all(unscheduled.map(({ name }, index) => schedulingProblem(context, name, index)))),
    ],
  }
}

async function readStore({ fleet, signal }: OpsContext): Promise<FleetStoreMembership | undefined> {
  try {
    const store = await catchUnsupportedRoute(fleet.store(signal))
    return store === 'unsupported' || store.members.length === 0 ? undefined : store
  } catch (error) {
    if (isClusterError(error, 'fleet-api/refused') || isClusterError(error, 'fleet-api/unavailable')) return undefined
    throw error
  }
}

function storeProblems(members: FleetStoreMembership['members']): readonly ClusterProblem[] {
  // Every live member complains about an unreachable one, by its ID. Report the unreachable member once instead.
  const isNew = (problem: string): boolean =>
    !members.some(({ id, behind }) => behind === undefined && problem.includes(id))
  return members.flatMap(({ id, peerUrls: [url = id], behind, problems = [] }) =>
    (behind === undefined ? ['does not answer'] : problems.filter(isNew).map((problem) => `says: ${problem}`)).map(
      (text) => ({ kind: 'store', about: id, message: `the store member at ${url} ${text}`, next: 'fleetctl store' }),
    ),
  )
}

/** The reason codes with which an agent reports that it delays a start. Such a unit is waiting, not failed. */
const delayReasons = ['still-elsewhere', 'at-most-one', 'comes-along', 'service-runs']

function classifyUnits(units: readonly FleetUnit[], states: readonly FleetUnitState[], machines: MachinesById) {
  const wanted = units.filter(({ targetState }) => targetState === 'launched' || targetState === 'loaded')
  // A unit that fits nowhere else stays assigned to its lost machine.
  const unscheduled = wanted.filter(
    ({ name, options, machineId = '' }) => !machines.has(machineId) && !isGlobalUnit(name, options),
  )
  const wantedNames = new Set(wanted.map(({ name }) => name))
  // The agent also reports a failure reason for a unit that is in a restart loop, or that systemd refuses to start.
  const unhealthy = states.filter(
    ({ name, activeState, report: { reason } = {} }) =>
      wantedNames.has(name) && (activeState === 'failed' || (reason !== undefined && reason.kind !== 'condition')),
  )
  const isHeld = (state: FleetUnitState): boolean => delayReasons.includes(deriveUnitFailureReason(state).kind)
  const [held, failed] = [unhealthy.filter(isHeld), unhealthy.filter((state) => !isHeld(state))]
  const countUnits = (matches: (state: FleetUnitState) => boolean): number =>
    new Set(states.filter(matches).map(({ name }) => name)).size
  const counts: UnitCounts = {
    units: units.length,
    running: countUnits(({ activeState }) => activeState === 'active'),
    waiting: unscheduled.length + held.length,
    failed: failed.length,
    pulling: countUnits(({ subState }) => subState === 'pulling'),
  }
  return { counts, unscheduled, held, failed }
}

/** An RFC 3339 time in UTC, to the minute: `2030-01-01 12:00 UTC`. */
export const formatUtcMinute = (time: string): string => `${time.slice(0, 16).replace('T', ' ')} UTC`

function certificateProblems(
  certificates: readonly FleetCertificate[],
  machines: MachinesById,
  nowMs: number,
): readonly ClusterProblem[] {
  // A valid certificate is the only record that remains of a machine that is down.
  const away = certificates.filter(
    ({ machineId, notAfter }) => !machines.has(machineId) && Date.parse(notAfter) >= nowMs,
  )
  const overdue = certificates.filter(({ machineId, isOverdue }) => machines.has(machineId) && isOverdue)
  return [
    ...away.map(({ machineId }): ClusterProblem => {
      const next = `start it; if it is gone for good: fleetctl machine revoke ${machineId}`
      return { kind: 'away', about: machineId, message: `machine ${machineId} is away`, next }
    }),
    ...overdue.map(({ machineId, notAfter }): ClusterProblem => {
      const message = `the certificate of ${machineId} was not renewed, and ends at ${formatUtcMinute(notAfter)}`
      const next = 'on the machine with the authority: systemctl status fleetd'
      return { kind: 'certificate', about: machineId, message, next }
    }),
  ]
}

const cordonProblem = ({ id, cordon }: FleetMachine): readonly ClusterProblem[] =>
  cordon === undefined
    ? []
    : [{ kind: 'machine', about: id, message: `${id} is ${cordon}`, next: `fleetctl uncordon ${id}` }]

function stateProblem(kind: 'failed' | 'waiting', state: FleetUnitState): ClusterProblem {
  const { name, machineId } = state
  const message = `${name}${kind === 'failed' ? ' failed' : ''} on ${machineId}: ${deriveUnitFailureReason(state).text}`
  return { kind, about: name, message, next: `fleetctl status ${name}` }
}

async function schedulingProblem({ fleet, signal }: OpsContext, name: string, index: number): Promise<ClusterProblem> {
  const answer = index < explainedUnitsMax ? await catchUnsupportedRoute(fleet.why(name, signal)) : undefined
  const { lines = [], machines = [] } = typeof answer === 'object' ? answer : {}
  const reasons = groupPlacementReasons(machines).map(
    ({ reasons }) => `${pluralize(reasons.length, 'machine')}: ${reasons[0].text}`,
  )
  const message = lines[0] ?? `${name} waits for a machine`
  return { kind: 'waiting', about: name, message, reasons, next: `fleetctl why ${name}` }
}
