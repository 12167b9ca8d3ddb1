/** Reads everything from fleetd that the health of a cluster depends on. */
import {
  type ApplicationStatus,
  catchUnsupportedRoute,
  type FleetAnomalies,
  type FleetCertificate,
  type FleetEngineLeader,
  type FleetHomes,
  type FleetKnownMachine,
  type FleetSecrets,
  type FleetSteps,
  type FleetStoreMembership,
  type FleetUnit,
  type FleetUnitState,
  isFleetApiError,
  type RescheduleBrakeStatus,
} from '@cluster/fleet-api/browser'
import { describeError } from '@cluster/prelude'
import { systemClock } from '@cluster/prelude/system'
import { type MachinesById, machinesById } from '../cluster/machine-label.ts'
import { isAborted, type OpsContext } from '../context.ts'

/** A request that failed. `subject` completes "cannot read …". */
export type UnansweredQuestion = { readonly subject: string; readonly error: string }

/** The facts that fleetd can give without a quorum of its store. */
export type StoreFacts = {
  /** Absent if the store is embedded without peers, or the server is the original fleetd. */
  readonly store: FleetStoreMembership | undefined
  readonly unanswered: readonly UnansweredQuestion[]
}

/** An optional fact is absent if the server lacks its route, or if it is listed in `unanswered`. */
export type ClusterFacts = StoreFacts & {
  readonly nowMs: number
  /** The machines that are up. */
  readonly machines: MachinesById
  /** Also the machines that are lost or shut down. */
  readonly knownMachines: readonly FleetKnownMachine[]
  readonly units: readonly FleetUnit[]
  readonly states: readonly FleetUnitState[]
  readonly engine: FleetEngineLeader | undefined
  readonly brake: RescheduleBrakeStatus | undefined
  readonly anomalies: FleetAnomalies | undefined
  readonly homes?: FleetHomes | undefined
  readonly steps?: FleetSteps | undefined
  readonly secrets?: FleetSecrets | undefined
  /** Also of machines that are down. */
  readonly certificates: readonly FleetCertificate[]
  readonly applications: readonly ApplicationStatus[]
}

/**
 * Asks fleetd. Returns only the facts about the store if machines and units cannot be listed.
 *
 * @param known the lists that the caller has read already
 * @throws FleetApiError if neither the store's members nor the lists can be read
 */
export async function readClusterFacts(
  context: OpsContext,
  known?: Pick<ClusterFacts, 'units' | 'states'>,
): Promise<ClusterFacts | StoreFacts> {
  const { fleet, signal, clock = systemClock } = context
  const unanswered: UnansweredQuestion[] = []
  const note = (subject: string, error: unknown): undefined => {
    if (isAborted(error)) throw error
    unanswered.push({ subject, error: describeError(error).join('; ') })
  }
  const ask = <Answer>(subject: string, request: Promise<Answer>): Promise<Answer | undefined> =>
    catchUnsupportedRoute(request).then(
      (answer) => (answer === 'unsupported' ? undefined : answer),
      (error: unknown) => note(subject, error),
    )

  const store = await ask('the members of the store', fleet.store(signal).catch(undefinedIfNotFound))
  if (store !== undefined && store.mayFail < 0) return { store, unanswered }
  const [
    lists,
    knownMachines = [],
    engine,
    brake,
    anomalies,
    certificates = [],
    applications = [],
    homes,
    steps,
    secrets,
  ] = await Promise.all([
    Promise.all([
      fleet.listMachines(signal),
      known?.units ?? fleet.listUnits(signal),
      known?.states ?? fleet.listStates({}, signal),
    ]).catch((error: unknown) => (store === undefined ? Promise.reject(error) : { error })),
    ask('the machines that are down', fleet.listKnownMachines(signal)),
    ask("the engine's leader", fleet.engine(signal)),
    ask('the state of the brake', fleet.brake(signal)),
    ask('the anomalies of the registry', fleet.anomalies(signal)),
    ask('the certificates of machines', fleet.certificates(signal)),
    ask('the applications', fleet.listApplications(signal)),
    ask('the homes of units', fleet.listHomes(signal)),
    ask('the steps', fleet.listSteps(signal)),
    ask('the secrets', fleet.listSecrets(signal)),
  ])
  if ('error' in lists) {
    note('the machines and units', lists.error)
    return { store, unanswered: unanswered.slice(-1) }
  }
  const [listed, units, states] = lists
  const machines = machinesById(listed)
  const nowMs = clock.nowMs()
  return {
    nowMs,
    store,
    machines,
    knownMachines,
    units,
    states,
    engine,
    brake,
    anomalies,
    certificates,
    applications,
    homes,
    steps,
    secrets,
    unanswered,
  }
}

/** fleetd answers 404 for a store that has no members. */
export function undefinedIfNotFound(error: unknown): undefined {
  if (!isFleetApiError(error) || error.answer?.status !== 404) throw error
}
