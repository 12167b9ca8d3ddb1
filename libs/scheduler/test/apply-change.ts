/** What a planner does with a change, done to a plain state: the tests compare the two. */
import type { ClusterChange, ClusterState } from '@cluster/scheduler'

/** The state after the change. */
export function applyChange(state: ClusterState, change: ClusterChange): ClusterState {
  switch (change.kind) {
    case 'put-unit': {
      const { name } = change.unit
      const orphan = (state.orphanTargets ?? []).find(({ unit }) => unit === name)
      const unit =
        orphan === undefined ? change.unit : { ...change.unit, machine: change.unit.machine ?? orphan.machine }
      const orphanTargets = (state.orphanTargets ?? []).filter((each) => each !== orphan)
      // A unit keeps its position in the queue.
      const at = state.units.findIndex((each) => each.name === name && each.keepsOrder)
      const others = state.units.filter((each) => each.name !== name)
      return { ...state, units: at < 0 ? [...others, unit] : state.units.with(at, unit), orphanTargets }
    }
    case 'remove-unit':
      return { ...state, units: state.units.filter(({ name }) => name !== change.unit) }
    case 'put-machine': {
      const { id } = change.machine
      const machines = [...state.machines.filter((each) => each.id !== id), change.machine]
      return { ...state, machines, unconfirmedMachines: without(state.unconfirmedMachines, id) }
    }
    case 'remove-machine': {
      const machines = state.machines.filter(({ id }) => id !== change.machine)
      const others = without(state.unconfirmedMachines, change.machine)
      return { ...state, machines, unconfirmedMachines: change.mayBeAlive ? [...others, change.machine] : others }
    }
    default:
      return change satisfies never
  }
}

const without = (ids: readonly string[] = [], id: string): readonly string[] => ids.filter((each) => each !== id)
