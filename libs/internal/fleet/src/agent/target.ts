/** Converts the registry's view and systemd's state into the input of `planMachine`. Pure. */

import type { Policy } from '@cluster/scheduler'
import {
  type AgentUnitState,
  belongsOn,
  type CurrentAgentUnit,
  computeTargetUnits,
  type MachineTargetUnits,
} from '@cluster/scheduler/internal'
import type { UnitRuntimeState } from '@cluster/unit-manager'
import type { LocalMachineIdentity } from '../controller.ts'
import type { ClusterView, RegistryUnit } from '../registry/cluster-view.ts'
import { mergeMetadata } from '../registry/machine-metadata.ts'
import type { Checkpoint } from './checkpoint.ts'
import { wasTriggerStartRefused } from './unit-dependencies.ts'
import { type ManagedUnit, type UnitLifecycle, unitFileHashAtLaunch, unitFileHashOnDisk } from './unit-fsm.ts'

/** Whether a unit may belong on this machine: scheduled here, or global. */
export const isScheduledHereOrGlobal = (unit: RegistryUnit | undefined, ownId: string): boolean =>
  unit !== undefined && (unit.machine === ownId || unit.requirements.global)

/**
 * The units that this machine should have. The ID comes from the machine and not from the registry, so that a vanished
 * machine key does not unload everything (docs/rules/fleet.md trap 1).
 */
export function targetUnitsForMachine(
  view: ClusterView,
  machine: LocalMachineIdentity,
  policy: Policy,
): MachineTargetUnits {
  const units = [...view.units.values()].filter((unit) => isScheduledHereOrGlobal(unit, machine.id))
  return computeTargetUnits({ machines: [], units }, ownMachine(view, machine), policy)
}

/** The target state of one unit; `undefined` if it does not belong on this machine. */
export function targetStateOnMachine(view: ClusterView, name: string, machine: LocalMachineIdentity) {
  const unit = view.units.get(name)
  return unit !== undefined && belongsOn(unit, ownMachine(view, machine)) ? unit.targetState : undefined
}

const ownMachine = ({ dynamicMetadata, machines }: ClusterView, { id, metadata }: LocalMachineIdentity) => ({
  id,
  metadata: mergeMetadata(metadata, dynamicMetadata.get(id)),
  apiMetadata: dynamicMetadata.get(id),
  isRegistered: machines.has(id),
})

/**
 * The lifecycle of a unit that an earlier fleetd process has loaded. A unit that runs but is not in the checkpoint was
 * started from outside (by a timer, a socket, another unit or a person), so it counts as only loaded.
 *
 * @param hasEnded the target state is `launched`, and the unit has already run to its end
 */
export function lifecycleOfAdoptedUnit(
  unit: string,
  runtime: UnitRuntimeState,
  { launched, starting }: Pick<Checkpoint, 'launched' | 'starting'>,
  hasEnded: boolean,
): UnitLifecycle {
  const launchedHash = launched[unit]
  const hash = runtime.hash ?? launchedHash
  // If fleetd crashed during a start or a pause, only a unit that is not inactive counts as launched.
  if (launchedHash !== undefined && (!starting.includes(unit) || runtime.activeState !== 'inactive')) {
    return { kind: 'launched', hash, launchedHash }
  }
  if (hasEnded && hash !== undefined) return { kind: 'launched', hash, launchedHash: hash }
  return { kind: runtime.loadState === 'not-found' ? 'unlinked' : 'loaded', hash }
}

/**
 * The units that systemd has, as input for the planner. An unreadable file keeps its last known hash, so that a read
 * error stops no unit. A unit that systemd refused to start counts as only loaded.
 */
export function currentUnitsFromSystemd(
  runtimes: ReadonlyMap<string, UnitRuntimeState>,
  managedUnit: (unit: string) => ManagedUnit,
): readonly CurrentAgentUnit[] {
  return [...runtimes].map(([name, runtime]) => {
    const unit = managedUnit(name)
    const state = agentStates[unit.lifecycle.kind]
    return {
      name,
      state: state === 'launched' && wasTriggerStartRefused(name, runtime) ? 'loaded' : state,
      hash: runtime.hash ?? unitFileHashOnDisk(unit),
      launchedHash: unitFileHashAtLaunch(unit),
    }
  })
}

const agentStates: Readonly<Record<UnitLifecycle['kind'], AgentUnitState>> = {
  absent: 'inactive',
  unlinked: 'inactive',
  loaded: 'loaded',
  launched: 'launched',
}
