/** The cluster as the fleet API lists it, and as planners take it. */
import { type ClusterState, isTargetState, type Machine, type Unit, withCompanions } from '@cluster/scheduler'
import { hashOptions, readRequirements, type UnitOption, type UnitRules } from '@cluster/unit-file'

/** A unit of the API. */
export type ListedUnit = {
  readonly name: string
  readonly options: readonly UnitOption[]
  /** A `TargetState`, or whatever else an old store holds. */
  readonly targetState?: string | undefined
  readonly currentState?: string | undefined
  /** Full ID of the machine it is placed on. */
  readonly machineId?: string | undefined
}

/** A machine of the API. */
export type ListedMachine = {
  readonly id: string
  readonly metadata: Readonly<Record<string, string>>
  /** It gets no further scheduled units; `draining`: those that it has are to move elsewhere. */
  readonly cordon?: 'cordoned' | 'draining' | undefined
}

/** What a machine says of a unit. */
export type ListedState = {
  readonly name: string
  readonly machineId: string
  /** `hasEnded`: it has ended by itself, and does not run again when it moves. */
  readonly report?: { readonly hasEnded?: boolean | undefined } | undefined
}

export type ClusterSnapshot = {
  /** By name. */
  readonly units: ReadonlyMap<string, ListedUnit>
  readonly states: readonly ListedState[]
  /** Units and machines as planners take them. */
  readonly state: ClusterState
}

/** The snapshot that lists of the API give. */
export const createSnapshot = (
  units: readonly ListedUnit[],
  machines: readonly ListedMachine[],
  states: readonly ListedState[] = [],
): ClusterSnapshot => ({
  units: new Map(units.map((unit) => [unit.name, unit])),
  states,
  state: { machines: machines.map(plannedMachine), units: plannedUnits(units) },
})

const plannedMachine = ({ id, metadata, cordon }: ListedMachine): Machine => ({
  id,
  metadata,
  isCordoned: cordon !== undefined,
  isDrained: cordon === 'draining',
})

/** The cluster as an original daemon sees it, which reads units by rules of its own. */
export const stateForOriginalFleet = ({ state, units }: ClusterSnapshot): ClusterState => ({
  ...state,
  units: [...units.values()].map((unit) => plannedUnit(unit, 'fleet')),
})

/** Units of the API as planners take them; a socket or timer is understood to follow the unit that it starts. */
export const plannedUnits = (units: readonly ListedUnit[]): readonly Unit[] =>
  withCompanions(units.map((unit) => ({ ...plannedUnit(unit), options: unit.options })))

const plannedUnit = ({ name, options, targetState, machineId }: ListedUnit, rules?: UnitRules): Unit => {
  const isKnown = targetState === undefined || isTargetState(targetState)
  return {
    name,
    hash: hashOptions(options),
    requirements: readRequirements(name, options, rules),
    targetState: isKnown ? targetState : undefined,
    unknownTargetState: isKnown ? undefined : targetState,
    machine: machineId,
  }
}

/** Whether a unit runs on every machine that fits. */
export const isGlobal = (name: string, options: readonly UnitOption[]): boolean =>
  readRequirements(name, options).global
