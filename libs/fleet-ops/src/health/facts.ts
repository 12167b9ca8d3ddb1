/** Reads everything from fleetd that the health of a cluster depends on. */
import type {
  ApplicationStatus,
  FleetAnomalies,
  FleetCertificate,
  FleetEngineLeader,
  FleetHomes,
  FleetKnownMachine,
  FleetSecrets,
  FleetSteps,
  FleetStoreMembership,
  FleetUnit,
  FleetUnitState,
  RescheduleBrakeStatus,
} from '@cluster/fleet-api'
import { isFleetApiError } from '@cluster/fleet-api'
import { describeError, systemClock } from '@cluster/prelude'
import { type MachinesById, machinesById } from '../cluster/machine-label.ts'
import { isAborted, type OpsContext, undefinedIfNotFound, undefinedOnAgent } from '../context.ts'

/** A request that failed. `subject` completes "cannot read …". */
export type UnansweredQuestion = { readonly subject: string; readonly error: string }

/** The facts that fleetd can give without a quorum of its store. */
export type StoreFacts = {
  /** Absent if the store is embedded without peers. */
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
  /** Also absent on an agent, which may not read them. */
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
    request.catch((error: unknown) => note(subject, error))

  const membership = fleet.store(signal).catch(undefinedIfNotFound)
  const store = await ask('the members of the store', membership)
  if (store !== undefined && store.mayFail < 0) return { store, unanswered }
  try {
    const { listed, ...facts } = await awaitFields({
      listed: fleet.listMachines(signal),
      units: known?.units ?? fleet.listUnits(signal),
      states: known?.states ?? fleet.listStates({}, signal),
      knownMachines: ask('the machines that are down', fleet.listKnownMachines(signal)),
      engine: ask("the engine's leader", fleet.engine(signal)),
      brake: ask('the state of the brake', fleet.brake(signal)),
      anomalies: ask('the anomalies of the registry', fleet.anomalies(signal)),
      certificates: ask('the certificates of machines', fleet.certificates(signal)),
      applications: ask('the applications', fleet.listApplications(signal)),
      homes: ask('the homes of units', fleet.listHomes(signal)),
      steps: ask('the steps', fleet.listSteps(signal)),
      secrets: ask('the secrets', fleet.listSecrets(signal).catch(undefinedOnAgent)),
    })
    const { knownMachines = [], certificates = [], applications = [] } = facts
    const details = machinesById(knownMachines)
    const machines = machinesById(listed.map((each) => ({ ...each, apiMetadata: details.get(each.id)?.apiMetadata })))
    return { ...facts, nowMs: clock.nowMs(), store, machines, knownMachines, certificates, applications, unanswered }
  } catch (error) {
    if (store === undefined) {
      // A machine that reaches no member says so in its answer about the store.
      const first: unknown = await membership.catch((reason: unknown) => reason)
      throw isFleetApiError(first) && first.answer?.code === 'fleet/silent-store' ? first : error
    }
    note('the machines and units', error)
    return { store, unanswered: unanswered.slice(-1) }
  }
}

/** `Promise.all` for the fields of an object. */
async function awaitFields<Fields extends object>(
  fields: Fields,
): Promise<{ [Key in keyof Fields]: Awaited<Fields[Key]> }> {
  const entries = Object.entries(fields).map(async ([key, value]) => [key, await value])
  return Object.fromEntries(await Promise.all(entries))
}
