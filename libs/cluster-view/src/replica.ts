/** Turns the events of `GET watch` into read models. A batch counts only when it is complete, at its `synced`. */
import type { FleetEvent, FleetKnownMachine, FleetUnit, FleetUnitState } from '@cluster/fleet-api/browser'
import type { ClusterData, ClusterDetails } from './cluster.ts'

export type Replica = {
  /** Takes one event. Events about unknown names are no error. */
  readonly take: (event: FleetEvent) => void
  readonly setDetails: (details: ClusterDetails, machines: readonly FleetKnownMachine[]) => void
  /** The data as of the last `synced`; `undefined` before the first. The same object until something changes. */
  readonly data: () => ClusterData | undefined
}

export function createReplica(): Replica {
  let units = new Map<string, FleetUnit>()
  let states = new Map<string, readonly FleetUnitState[]>()
  let rest: Pick<ClusterData, 'details' | 'machines'> | undefined
  let batch: FleetEvent[] = []
  let hasSynced = false
  let data: ClusterData | undefined

  const setState = (name: string, machineId: string, state?: FleetUnitState): void => {
    const others = (states.get(name) ?? []).filter((each) => each.machineId !== machineId)
    if (state === undefined && others.length === 0) states.delete(name)
    else states.set(name, state === undefined ? others : [...others, state])
  }
  const apply = (event: FleetEvent): void => {
    if (event.kind === 'reset') [units, states] = [new Map(), new Map()]
    else if (event.kind === 'unit') units.set(event.unit.name, event.unit)
    else if (event.kind === 'unit-gone') units.delete(event.name)
    else if (event.kind === 'state') setState(event.state.name, event.state.machineId, event.state)
    else if (event.kind === 'state-gone') setState(event.name, event.machineId)
  }

  return {
    take(event) {
      // The server sends an interrupted batch again.
      if (event.kind === 'disconnected') batch = []
      else if (event.kind !== 'synced') batch.push(event)
      else {
        for (const each of batch.splice(0)) apply(each)
        hasSynced = true
        data = undefined
      }
    },
    setDetails(details, machines) {
      rest = { details, machines: new Map(machines.map((machine) => [machine.id, machine])) }
      data = undefined
    },
    data() {
      if (hasSynced && rest !== undefined) data ??= { ...rest, units: new Map(units), states: new Map(states) }
      return data
    },
  }
}
