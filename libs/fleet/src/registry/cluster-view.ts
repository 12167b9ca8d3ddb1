/**
 * The state of a cluster as values; `view-reader.ts` makes it from the entries of the registry. Damaged values are left
 * out and listed in `problems`. A unit whose text cannot be read never counts as removed. Source: docs/rules/fleet.md
 * §3.1, §4 "Reading rules", traps 1, 2, 6, 7, 56.
 */
import type { Key, Revision } from '@cluster/kv'
import type { ClusterState, Machine, TargetState, Unit } from '@cluster/scheduler'
import type { UnitOption } from '@cluster/unit-file'
import type {
  BrakeRecord,
  BrakeRelease,
  Cordon,
  EndedRun,
  EngineLease,
  MachineObject,
  StoredOrder,
  UnitState,
} from './codec.ts'
import type { Records } from './view-records.ts'

/** A unit as planners want it, and what else stands there of it. */
export type RegistryUnit = Unit & {
  /** As stored; what agents write to disk. */
  readonly text: string
  readonly options: readonly UnitOption[]
  /** Machine that says it launched the unit. */
  readonly heartbeat?: string | undefined
  /** Machine that it was taken from last: where its older log is. */
  readonly cameFrom?: string | undefined
  /** With this text it has ended by itself. */
  readonly ended?: EndedRun | undefined
}

/** An order, and the machine it is for; absent: all that have the unit. */
export type RegistryOrder = StoredOrder & { readonly machine?: string | undefined }

/** A unit that is there, but whose object or text cannot be used. Nobody touches it until it can be read again. */
export type UnreadableUnit = { readonly name: string; readonly machine?: string | undefined; readonly problem: string }

export type RegistryMachine = MachineObject & {
  /** What the machine says of itself, overlaid by what was set through the API. */
  readonly effectiveMetadata: Readonly<Record<string, string>>
  readonly cordon?: Cordon | undefined
}

export type RegistryLease = EngineLease & { readonly revision: Revision; readonly ttlSeconds?: number | undefined }

/** A key, and the write that gave it its value. */
export type KeyAt = { readonly key: Key; readonly revision: Revision }

export type RegistryProblem = { readonly key: Key; readonly problem: string }

export type ClusterView = {
  readonly revision: Revision
  readonly units: ReadonlyMap<string, RegistryUnit>
  readonly unreadableUnits: ReadonlyMap<string, UnreadableUnit>
  /** Leftovers under `job/` of units that do not exist: keys other than the object. */
  readonly leftovers: ReadonlyMap<string, { readonly machine?: string | undefined; readonly keys: readonly KeyAt[] }>
  readonly machines: ReadonlyMap<string, RegistryMachine>
  /** Dynamic metadata by machine, also of machines that are away. An empty value hides a configured one. */
  readonly dynamicMetadata: ReadonlyMap<string, Readonly<Record<string, string>>>
  /** By machine, also of machines that are away. */
  readonly cordons: ReadonlyMap<string, Cordon>
  /** What the engine's brake holds back; absent: nothing. */
  readonly brake?: BrakeRecord | undefined
  /** What somebody let go; absent: nothing. */
  readonly brakeRelease?: BrakeRelease | undefined
  /** By unit, then by machine. */
  readonly states: ReadonlyMap<string, ReadonlyMap<string, UnitState>>
  /** By unit, those that have not expired; the latest last. */
  readonly orders: ReadonlyMap<string, readonly RegistryOrder[]>
  readonly lease?: RegistryLease | undefined
  /** 0 when nobody wrote one yet. */
  readonly engineVersion: number
  /** Hashes of stored texts that no unit refers to, with the revision that wrote them. */
  readonly unreferencedTexts: ReadonlyMap<string, Revision>
  /** The decoded values of the keys that are declared with `isRecord`. */
  readonly records: Records
  readonly problems: readonly RegistryProblem[]
}

/** Configured metadata overlaid by dynamic; an empty dynamic value takes the key away. */
export function overlayMetadata(
  configured: Readonly<Record<string, string>>,
  dynamic: Readonly<Record<string, string>> | undefined,
): Readonly<Record<string, string>> {
  const merged = { ...configured, ...dynamic }
  return Object.fromEntries(Object.entries(merged).filter(([name]) => dynamic?.[name] !== ''))
}

/**
 * What the planners are given.
 *
 * @param unconfirmedMachines machines that are not listed but may be alive
 */
export function clusterStateOf(view: ClusterView, unconfirmedMachines: readonly string[] = []): ClusterState {
  const orphanTargets = [...view.leftovers].flatMap(([unit, { machine }]) =>
    machine === undefined ? [] : [{ unit, machine }],
  )
  return {
    machines: [...view.machines.values()].map(plannedMachine),
    units: [...view.units.values()],
    ...(orphanTargets.length === 0 ? {} : { orphanTargets }),
    ...(unconfirmedMachines.length === 0 ? {} : { unconfirmedMachines }),
  }
}

/** A machine for planning; one that is drained is cordoned too. */
export const plannedMachine = ({ id, effectiveMetadata, cordon }: RegistryMachine): Machine => ({
  id,
  metadata: effectiveMetadata,
  isCordoned: cordon !== undefined,
  isDrained: cordon?.drain === true,
})

/** What machines say of a unit, by machine. What a lost one said last counts no more. */
export function statesOf(
  { states, machines }: Pick<ClusterView, 'states' | 'machines'>,
  unit: string,
): readonly UnitState[] {
  const said = [...(states.get(unit)?.values() ?? [])]
  return said.filter(({ machine }) => machines.has(machine))
}

/**
 * How far a unit has come, as fleet computes it: launched means that its machine said so and publishes a state of it,
 * not that systemd calls it active. One that its machine could not load is nowhere.
 */
export function currentStateOf(view: Pick<ClusterView, 'states' | 'machines'>, unit: RegistryUnit): TargetState {
  const state = statesOf(view, unit.name).find(({ machine }) => machine === unit.machine)
  if (state === undefined) return 'inactive'
  if (unit.heartbeat === unit.machine) return 'launched'
  return state.loadState === 'error' ? 'inactive' : 'loaded'
}
