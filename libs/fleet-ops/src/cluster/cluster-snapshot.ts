/** Converts the lists of the fleet API into the scheduler's input. */

import type { FleetHomes, FleetSteps, FleetUnit, FleetUnitState } from '@cluster/fleet-api'
import { getOrCreate } from '@cluster/prelude'
import {
  type ClusterState,
  fleetRankOnly,
  type Machine,
  type PlacementFacts,
  type Unit,
  withConstraints,
} from '@cluster/scheduler'
import { isTargetState, readPlacementSettings, withTriggerAffinity } from '@cluster/scheduler/internal'
import { hashOptions, readRequirements, type UnitOption } from '@cluster/unit-file/internal'
import { isMachineUp, type MachineDetails, type MachinesById, machinesById } from './machine-label.ts'

/** The units and machines of a cluster at one moment: the input of explanations and predictions. */
export type FleetSnapshot = {
  /** Units by name. */
  readonly units: ReadonlyMap<string, FleetUnit>
  readonly states: readonly FleetUnitState[]
  /** The machines that are up. */
  readonly machines: MachinesById
  /** All machines, also those that are down. Use these to find and to label machines. */
  readonly knownMachines: MachinesById
  readonly homes: FleetHomes
  readonly steps: FleetSteps
  /** The units and machines as input for the scheduler. */
  readonly state: ClusterState
}

const noHomes: FleetHomes = { homes: [], dataLocations: [] }

/** Builds a snapshot from the API's lists. @param known all machines, also those that are down */
export function toFleetSnapshot(
  units: readonly FleetUnit[],
  known: readonly MachineDetails[],
  states: readonly FleetUnitState[] = [],
  homes: FleetHomes = noHomes,
  steps: FleetSteps = { groups: [], requests: [] },
): FleetSnapshot {
  const up = known.filter(isMachineUp)
  const knownMachines = machinesById(known)
  return {
    units: new Map(units.map((unit) => [unit.name, unit])),
    states,
    machines: machinesById(up),
    knownMachines,
    homes,
    steps,
    state: {
      machines: up.map(plannedMachine),
      units: toSchedulerUnits(units, { homes, steps, knownMachines }),
      rankOnly: fleetRankOnly,
    },
  }
}

function plannedMachine(machine: MachineDetails): Machine {
  const { id, metadata, apiMetadata, cordon, state, capacity } = machine
  const isDrained = cordon === 'draining' || state === 'draining' || state === 'shutting-down'
  const isCordoned = isDrained || cordon !== undefined || state === 'cordoned'
  return { id, metadata, apiMetadata, capacity, isCordoned, isDrained }
}

type Surroundings = Pick<FleetSnapshot, 'homes' | 'steps' | 'knownMachines'>

/** Converts API units for the scheduler. A socket or timer gets an implicit `MachineOf=` on the unit that it starts. */
export function toSchedulerUnits(units: readonly FleetUnit[], cluster: Partial<Surroundings> = {}): readonly Unit[] {
  const spares = cluster.steps?.groups.flatMap((group) => group.spares ?? []) ?? []
  return withConstraints(withTriggerAffinity(units.map(convertOnce)), { ...toPlacementFacts(cluster), spares })
}

/** A follower of the event stream asks again after each change, and only the changed units are new objects. */
const converted = new WeakMap<FleetUnit, Unit & Pick<FleetUnit, 'options'>>()
/** The event stream gives all units with the same text one array of options. */
const hashes = new WeakMap<readonly UnitOption[], string>()

const convertOnce = (unit: FleetUnit) =>
  getOrCreate(converted, unit, () => ({ ...plannedUnit(unit), options: unit.options }))

/** What the scheduler must know of homes and machines. Steps are left out, so a prediction shows the cluster after all of them. */
export function toPlacementFacts(cluster: Partial<Surroundings>): PlacementFacts {
  const { homes, dataLocations, dataCopies, unusedHomes } = cluster.homes ?? noHomes
  const lastMachines = new Map(dataLocations.map(({ unit, machineIds }) => [unit, machineIds.at(-1)]))
  return {
    homes: new Map(homes.map(({ unit, machineId }) => [unit, machineId])),
    unusedHomes: new Set(unusedHomes),
    dataCopies: dataCopies?.map(({ machineId, ...copy }) => ({ ...copy, machine: machineId })),
    lastDataMachineOf: (unit) => lastMachines.get(unit),
    applicationOf: tiedApplicationsOf(cluster.homes),
    isUp: (id) => isMachineUp(cluster.knownMachines?.get(id)),
    metadataOf: (id) => cluster.knownMachines?.get(id)?.metadata,
  }
}

/** Returns a function that gives the application of a unit that shares a home with another application. */
export function tiedApplicationsOf(homes: FleetHomes | undefined): (unit: string) => string | undefined {
  const applications = new Map(homes?.tiedUnits?.map(({ unit, application }) => [unit, application]))
  return (unit) => applications.get(unit)
}

const plannedUnit = ({ name, options, targetState, machineId }: FleetUnit): Unit => {
  const isKnown = targetState === undefined || isTargetState(targetState)
  const settings = readPlacementSettings(name, options)
  return {
    name,
    hash: getOrCreate(hashes, options, () => hashOptions(options)),
    requirements: readRequirements(name, options),
    settings,
    needs: settings?.needs,
    priority: settings?.priority,
    targetState: isKnown ? targetState : undefined,
    unknownTargetState: isKnown ? undefined : targetState,
    machine: machineId,
  }
}

/** Whether a unit runs on every machine that fits. */
export const isGlobalUnit = (name: string, options: readonly UnitOption[]): boolean =>
  readRequirements(name, options).global
