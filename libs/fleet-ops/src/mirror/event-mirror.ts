/** Turns the events of a watch with details into the data of a cluster. A batch counts only when it is complete, at its `synced`. */
import type {
  ApplicationInstance,
  ApplicationStatus,
  FleetEvent,
  FleetKnownMachine,
  FleetUnit,
  FleetUnitState,
} from '@cluster/fleet-api'
import { getOrCreate } from '@cluster/prelude'
import type { Policy } from '@cluster/scheduler'
import type { RescheduleBrakePolicy } from '@cluster/scheduler/internal'
import type { ClusterFacts } from '../health/facts.ts'
import { compareNames } from '../text.ts'

/** The facts about a cluster besides its units, their states and its machines. Applications have their instances. */
export type ClusterDetails = Omit<ClusterFacts, 'nowMs' | 'machines' | 'knownMachines' | 'units' | 'states'> & {
  readonly name: string
  /** The ID of the machine whose fleetd answers. */
  readonly servedBy: string | undefined
  /** The version of that fleetd. */
  readonly version: string | undefined
  /** The version of the leader's fleetd. If it differs from `version`, the engine may decide differently. */
  readonly leaderVersion?: string | undefined
  readonly policy: Policy
  readonly brakePolicy: RescheduleBrakePolicy | 'off'
  /** The IDs of machines that are missing and whose loss is not confirmed yet. The engine leaves their units alone. */
  readonly unconfirmedMachines: readonly string[]
}

/** A cluster at one revision. The maps are never changed afterwards. */
export type ClusterData = {
  readonly units: ReadonlyMap<string, FleetUnit>
  /** By unit. A state has `sinceMs`, and a unit without a machine `waitingSinceMs`, if the time is known. */
  readonly states: ReadonlyMap<string, readonly FleetUnitState[]>
  /** By ID, also those that are down. A cordoned one has `cordonedBy` and `cordonedAtMs`. */
  readonly machines: ReadonlyMap<string, FleetKnownMachine>
  readonly details: ClusterDetails
}

type EventMirror = {
  /** Takes one event. Events about unknown names are no error. */
  readonly take: (event: FleetEvent) => void
  /** Drops the events since the last `synced`. Call it before a new watch, which sends them again. */
  readonly dropBatch: () => void
  /**
   * The data as of the last `synced`; `undefined` before the first, and if the watch has no details. The same object
   * until something changes, and then its unchanged parts are still the same objects.
   */
  readonly data: () => ClusterData | undefined
}

export function createEventMirror(): EventMirror {
  let store = createStore()
  let batch: FleetEvent[] = []
  const dropBatch = (): void => {
    batch = []
  }
  return {
    take(event) {
      if (event.kind === 'disconnected' || event.kind === 'store-away') dropBatch()
      else if (event.kind !== 'synced') batch.push(event)
      else {
        for (const each of batch.splice(0)) {
          if (each.kind === 'reset') store = createStore()
          else store.apply(each)
        }
      }
    },
    dropBatch,
    data: () => store.data(),
  }
}

/** The data since a `reset`. */
function createStore() {
  const units = createCopiedMap<FleetUnit>()
  const states = createCopiedMap<readonly FleetUnitState[]>()
  const machines = createCopiedMap<FleetKnownMachine>()
  const applications = createApplications()
  let summary: Extract<FleetEvent, { readonly kind: 'cluster' }>['cluster'] | undefined
  let parts: Pick<ClusterDetails, 'homes' | 'steps' | 'store' | 'certificates'> = { store: undefined, certificates: [] }
  let details: ClusterDetails | undefined
  let data: ClusterData | undefined

  const setState = (name: string, machineId: string, state?: FleetUnitState): void => {
    const others = (states.get(name) ?? []).filter((each) => each.machineId !== machineId)
    states.set(name, state !== undefined ? [...others, state] : others.length > 0 ? others : undefined)
  }
  const applyDetail = (event: FleetEvent): void => {
    details = undefined
    if (event.kind === 'cluster') summary = event.cluster
    else if (event.kind === 'homes') parts = { ...parts, homes: event.homes }
    else if (event.kind === 'steps') parts = { ...parts, steps: event.steps }
    else if (event.kind === 'store') parts = { ...parts, store: event.store }
    else if (event.kind === 'certificates') parts = { ...parts, certificates: event.certificates }
    else applications.apply(event)
  }

  return {
    apply(event: FleetEvent): void {
      data = undefined
      if (event.kind === 'unit') units.set(event.unit.name, event.unit)
      else if (event.kind === 'unit-gone') units.set(event.name, undefined)
      else if (event.kind === 'state') setState(event.state.name, event.state.machineId, event.state)
      else if (event.kind === 'state-gone') setState(event.name, event.machineId)
      else if (event.kind === 'known-machine') machines.set(event.machine.id, event.machine)
      else if (event.kind === 'machine-gone') machines.set(event.machineId, undefined)
      else applyDetail(event)
    },
    data(): ClusterData | undefined {
      if (summary === undefined) return undefined
      details ??= { ...summary, ...parts, applications: applications.list() }
      data ??= { units: units.copy(), states: states.copy(), machines: machines.copy(), details }
      return data
    },
  }
}

/** A map that is copied only when it has changed since the last copy. Setting `undefined` deletes a key. */
function createCopiedMap<Value>() {
  const map = new Map<string, Value>()
  let copy: ReadonlyMap<string, Value> | undefined
  return {
    get: (key: string): Value | undefined => map.get(key),
    set(key: string, value: Value | undefined): void {
      if (value === undefined) map.delete(key)
      else map.set(key, value)
      copy = undefined
    },
    copy(): ReadonlyMap<string, Value> {
      copy ??= new Map(map)
      return copy
    },
  }
}

/** Joins applications with their instances, which arrive separately. Only a group that has changed is sorted again. */
function createApplications() {
  const statuses = new Map<string, { readonly status: ApplicationStatus; joined?: ApplicationStatus | undefined }>()
  /** By application and group, and then by unit and machine. */
  const groups = new Map<
    string,
    { readonly instances: Map<string, ApplicationInstance>; sorted?: Instances | undefined }
  >()

  const setInstance = (application: string, name: string, key: string, instance?: ApplicationInstance): void => {
    const group = getOrCreate(groups, `${application}/${name}`, () => ({ instances: new Map() }))
    if (instance === undefined) group.instances.delete(key)
    else group.instances.set(key, instance)
    group.sorted = undefined
    if (group.instances.size === 0) groups.delete(`${application}/${name}`)
    const entry = statuses.get(application)
    if (entry !== undefined) entry.joined = undefined
  }
  const instancesOf = (application: string, name: string): Instances => {
    const group = groups.get(`${application}/${name}`)
    if (group === undefined) return []
    group.sorted ??= [...group.instances.values()].sort(
      (one, other) => compareNames(one.unit, other.unit) || compareNames(one.machine ?? '', other.machine ?? ''),
    )
    return group.sorted
  }

  return {
    apply(event: FleetEvent): void {
      if (event.kind === 'application') statuses.set(event.application.name, { status: event.application })
      else if (event.kind === 'application-gone') statuses.delete(event.name)
      else if (event.kind === 'instance')
        setInstance(event.application, event.group, keyOf(event.instance), event.instance)
      else if (event.kind === 'instance-gone') setInstance(event.application, event.group, keyOf(event))
    },
    /** By name. */
    list: (): readonly ApplicationStatus[] =>
      Array.from(statuses.values(), (entry) => {
        const { status } = entry
        entry.joined ??= {
          ...status,
          groups: status.groups.map((group) => ({ ...group, instances: instancesOf(status.name, group.name) })),
        }
        return entry.joined
      }).sort((one, other) => compareNames(one.name, other.name)),
  }
}

type Instances = readonly ApplicationInstance[]

const keyOf = ({ unit, machine }: Pick<ApplicationInstance, 'unit' | 'machine'>): string => `${unit}/${machine}`
