/** The input and output types of the planners. They are plain values, which the caller builds from the registry. */
import type { FleetRequirements } from '@cluster/unit-file/internal'

/** All valid target states. */
export const targetStates = ['inactive', 'loaded', 'launched'] as const

/** The state that the user wants a unit to be in: fleet's `desiredState`. */
export type TargetState = (typeof targetStates)[number]

/** Whether `text` is a valid target state. The comparison is case-sensitive. */
export const isTargetState = (text: string): text is TargetState => targetStates.some((word) => word === text)

/**
 * Amounts by resource name: `memory` in bytes, `cpu` in hundredths of a core, and any other name in a unit of your choice.
 * Each is a finite number that is not negative; six decimal places count.
 */
export type Amounts = Readonly<Record<string, number>>

/** The caller's own `data`, which only the caller's filters and scores read. It is required if its type says so. */
export type WithData<Data> = { readonly data?: Data } & ([Data] extends [NonNullable<unknown> | null]
  ? { readonly data: Data }
  : unknown)

/** A machine that is alive. Unknown keys are refused. */
export type Machine<Data = unknown> = WithData<Data> &
  MachineFields & {
    /** Labels, by which units select machines: `{ rack: 'a' }`. */
    readonly metadata: Readonly<Record<string, string>>
    /** What its units, global ones included, may need in all. It has none of a resource that is not listed. */
    readonly capacity?: Amounts | undefined
  }

/**
 * A record in which a key may be `undefined`, and then counts as absent. TypeScript infers that for an array of object
 * literals with different keys.
 */
export type SparseRecord<Value> = Readonly<Record<string, Value | undefined>>

/** A `Machine` as the caller gives it: `metadata` may be left out. `capacity` has the units of `Amounts`. */
export type MachineInput<Data = unknown> = WithData<Data> &
  MachineFields & {
    readonly metadata?: SparseRecord<string> | undefined
    readonly capacity?: SparseRecord<number> | undefined
  }

type MachineFields = {
  readonly id: string
  /** The part of `metadata` that was set through the API, and that the machine itself cannot claim. */
  readonly apiMetadata?: Readonly<Record<string, string>> | undefined
  /** A cordoned machine keeps its units and gets no further scheduled ones. */
  readonly isCordoned?: boolean | undefined
  /**
   * A drained machine is cordoned too. `explain` and `planRebalance` assume that its units leave. To get the tasks that
   * move them, remove it from the state, as fleetd does.
   */
  readonly isDrained?: boolean | undefined
}

/** What a unit's text says about its placement, beyond its requirements: see `readPlacementSettings`. */
export type PlacementSettings = {
  /** The text has an [X-Fleet] key of `fleetSettingKeys`. */
  readonly hasKeys: boolean
  /** The text declares data on the machine, such as a `StateDirectory=` or a volume. */
  readonly keepsData: boolean
  /** The names of that data, equal for units that use the same: `state:shop`, `volume:db`. Absent if there are none. */
  readonly dataKeys?: readonly string[] | undefined
  readonly sticky?: boolean | undefined
  /** The text has `MaxUnavailable=`. */
  readonly hasBudget: boolean
  /** The text has `Type=oneshot`. */
  readonly isOneshot?: true | undefined
  /** `machine`, or a key of the machines' metadata. */
  readonly spread?: string | undefined
  /** `MaxPer=`: the most instances of the group on the machines with one value of a metadata key, or on one `machine`. */
  readonly maxPer?: Readonly<Record<string, number>> | undefined
  /** `PlacementPriority=`. The planner reads it from `Unit.priority`. */
  readonly priority?: number | undefined
  /** The fixed ports of `Port=`: `80/tcp`. */
  readonly ports: readonly string[]
  /** The host ports that its containers publish: `80/tcp`, `127.0.0.1:80/tcp`. */
  readonly publishedPorts: readonly string[]
  /** The fixed names of its containers. Absent if there are none. */
  readonly containerNames?: readonly string[] | undefined
  /** The ports and container names of followers that may not exist yet. They only rank machines. */
  readonly companionPorts?: readonly string[] | undefined
  /** `MachineLabel=`: the `KEY=VALUE` pairs that a machine must have in its `apiMetadata`. Absent if there are none. */
  readonly machineLabels?: readonly string[] | undefined
  /** `SecretOnly=`: the `KEY=VALUE` pairs that a machine must have in its `apiMetadata`. Absent if there are none. */
  readonly secretOnly?: readonly string[] | undefined
  /** `Memory=`, `CPU=` and `Resource=`; absent if there are none. The planner reads them from `Unit.needs`. */
  readonly needs?: Amounts | undefined
}

/**
 * A unit on `from` moves, with its companions, if `to` or else a machine outside `avoid` fits them all. For a unit
 * without a machine these are only preferences, so a move never keeps a unit waiting.
 */
export type UnitMove = {
  readonly from?: string | undefined
  /** May lead away from the unit's home. */
  readonly to?: string | undefined
  readonly avoid?: readonly string[] | undefined
}

/** Constraints that depend on other units and on the registry: see `deriveConstraints`. */
export type UnitConstraints = {
  /** The unit runs on this machine or nowhere, because `unit` (itself or a companion) has its data there. */
  readonly home?: { readonly machine: string; readonly unit: string } | undefined
  /** The unit stays on its drained machine until `move` takes it away. */
  readonly isHeld?: true | undefined
  readonly move?: UnitMove | undefined
  /** A new text has changed the labels that the unit requires. Its budget does not keep it on a machine without them. */
  readonly requiresNewLabels?: true | undefined
  /** A temporary instance, which `Spread=` does not count. */
  readonly isSpare?: true | undefined
  /** The unit's machine, with its values for the keys of `MaxPer=`. They count while that machine is drained or down. */
  readonly host?: Pick<Machine, 'id' | 'metadata'> | undefined
}

/** A unit as the registry has it. */
export type Unit<Data = unknown> = WithData<Data> & {
  readonly name: string
  /** Absent if the registry lacks the key (docs/rules/fleet.md trap 7); see `Policy.missingTargetState`. */
  readonly targetState?: TargetState | undefined
  /** The stored value if it is not a valid target state (docs/rules/fleet.md trap 6). `targetState` is absent then. */
  readonly unknownTargetState?: string | undefined
  /** fleet's hash of the text (`hashOptions` of @cluster/unit-file). Agents load a unit again when it changes. */
  readonly hash: string
  readonly requirements: FleetRequirements
  /** What it takes of a machine's `capacity`. Every amount must fit, except those of `ClusterState.rankOnly`. */
  readonly needs?: Amounts | undefined
  /** Of the waiting units, those with the highest priority are placed first. It preempts no unit. Default 0. */
  readonly priority?: number | undefined
  /**
   * Within its priority, the unit is placed in the order in which the planner was given it; `unitFromData` sets this.
   * Units without it come first, by name.
   */
  readonly keepsOrder?: true | undefined
  /** The units that `Spread=` and `MaxPer=` keep apart. Default: the instances of its template. */
  readonly group?: string | undefined
  readonly settings?: PlacementSettings | undefined
  readonly constraints?: UnitConstraints | undefined
  /** The machine the unit is placed on, as the registry says; it may be gone. */
  readonly machine?: string | undefined
}

/** A cluster at one moment. The order of its lists matters only for units with `keepsOrder`. */
export type ClusterState<UnitData = unknown, MachineData = unknown> = ClusterFields<UnitData> & {
  /** The machines that are alive. */
  readonly machines: readonly Machine<MachineData>[]
}

/** A `ClusterState` as the caller gives it. */
export type ClusterInput<UnitData = unknown, MachineData = unknown> = ClusterFields<UnitData> & {
  /** The machines that are alive. */
  readonly machines: readonly MachineInput<MachineData>[]
}

type ClusterFields<UnitData> = {
  /** The results of `unitFromData` and `unitFromText`. */
  readonly units: readonly Unit<UnitData>[]
  /** The resources that only rank machines, and need not fit. fleetd's states have `['cpu']`. Default: none. */
  readonly rankOnly?: readonly string[] | undefined
  /** Placements left in the registry (`target` keys) for units that do not exist. */
  readonly orphanTargets?: readonly Placement[] | undefined
  /**
   * IDs of machines that are not registered but may be alive: less than one agent TTL has passed since the leader was
   * elected or the store came back (docs/rules/fleet.md trap 5).
   */
  readonly unconfirmedMachines?: readonly string[] | undefined
}

/** A unit and the machine it is on. */
export type Placement = { readonly unit: string; readonly machine: string }

/** The state that the agent has brought a unit to. systemd's own state may differ. */
export type AgentUnitState = 'inactive' | 'loaded' | 'launched'

/** The desired state of a unit on the agent's machine. */
export type TargetUnit = Pick<Unit, 'name' | 'targetState' | 'unknownTargetState' | 'hash'> & {
  /** The service has already run to its end, so a new machine loads it but does not start it. */
  readonly hasEnded?: boolean | undefined
}

/** The actual state of a unit on the agent's machine. */
export type CurrentAgentUnit = {
  readonly name: string
  readonly state: AgentUnitState
  /** Hash of the text on disk. Absent if the file cannot be read, which counts as different from every hash. */
  readonly hash?: string | undefined
  /** Hash of the text that the unit was launched with, if it differs from the one on disk. */
  readonly launchedHash?: string | undefined
}

/** One action of an agent, with the reason that it logs. */
export type MachineTask =
  | { readonly kind: 'load' | 'unload' | 'start' | 'restart' | 'stop'; readonly unit: string; readonly reason: string }
  | { readonly kind: 'reload'; readonly reason: string }

/** A `ClusterChange` as the caller gives it. */
export type ChangeInput<UnitData = unknown, MachineData = unknown> =
  | Exclude<ClusterChange<UnitData, MachineData>, { readonly kind: 'put-machine' }>
  | { readonly kind: 'put-machine'; readonly machine: MachineInput<MachineData> }

/** One change to the units or machines of a cluster. */
export type ClusterChange<UnitData = unknown, MachineData = unknown> =
  /**
   * Adds a unit, or replaces its text, target state or machine. A unit given without `machine` becomes unplaced;
   * `Planner.unitByName` returns it with its current one. A new unit takes over an orphaned target of the same name.
   * A replaced unit keeps its position in the queue, and a new one is the last of its priority.
   */
  | { readonly kind: 'put-unit'; readonly unit: Unit<UnitData> }
  /** Removes the unit and its placement. */
  | { readonly kind: 'remove-unit'; readonly unit: string }
  /** Adds a machine, or replaces its metadata, capacity, data or cordon. */
  | { readonly kind: 'put-machine'; readonly machine: Machine<MachineData> }
  /**
   * Removes a machine. With `mayBeAlive` its loss is not confirmed yet; the caller sends the change again without the
   * flag when it is.
   */
  | { readonly kind: 'remove-machine'; readonly machine: string; readonly mayBeAlive?: boolean | undefined }
