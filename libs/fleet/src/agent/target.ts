/** What this machine should have and what it has, in the form that the planner takes. Pure. */
import { type AgentState, type CurrentUnit, type MachineTarget, type Policy, targetUnits } from '@cluster/scheduler'
import type { UnitRuntime } from '@cluster/unit-manager'
import { type ClusterView, overlayMetadata, type RegistryUnit } from '../registry/cluster-view.ts'
import type { Checkpoint } from './checkpoint.ts'
import { wasRefused } from './unit-dependencies.ts'

export type OwnMachineInput = {
  readonly id: string
  /** As configured here; what was set through the API comes on top. */
  readonly metadata: Readonly<Record<string, string>>
}

/** Whether a unit may belong on this machine: scheduled here, or global. */
export const mayBelongHere = (unit: RegistryUnit | undefined, ownId: string): boolean =>
  unit !== undefined && (unit.machine === ownId || unit.requirements.global)

/**
 * The units this machine should have. The machine's ID is its own knowledge, never the registry's: a key that vanished
 * must not unload everything (docs/rules/fleet.md trap 1).
 */
export function machineTargetOf(view: ClusterView, { id, metadata }: OwnMachineInput, policy: Policy): MachineTarget {
  const effective = overlayMetadata(metadata, view.dynamicMetadata.get(id))
  const units = []
  for (const unit of view.units.values()) if (mayBelongHere(unit, id)) units.push(unit)
  const own = { id, metadata: effective, isRegistered: view.machines.has(id) }
  return targetUnits({ machines: [], units }, own, policy)
}

/** How far a unit is known to have been brought. */
export type Progress = {
  readonly state: AgentState
  /** Of the text on disk, as it was last read or written there. */
  readonly hash: string | undefined
  /** Of the text that the unit was launched with. */
  readonly launchedHash?: string | undefined
}

/**
 * How far a unit that this process did not load itself was brought by an earlier life of it. What runs without having
 * been launched was started by somebody else (a timer, a socket, another unit, a person) and is left alone.
 *
 * @param hasEnded it is wanted launched, and its run is over
 */
export function adoptedProgress(
  unit: string,
  runtime: UnitRuntime,
  { launched, starting }: Pick<Checkpoint, 'launched' | 'starting'>,
  hasEnded: boolean,
): Progress {
  const launchedHash = launched[unit]
  const hash = runtime.hash ?? launchedHash
  // Whether an interrupted start came to pass, only a unit that runs can tell.
  if (launchedHash !== undefined && (!starting.includes(unit) || runtime.activeState !== 'inactive')) {
    return { state: 'launched', hash, launchedHash }
  }
  if (hasEnded && hash !== undefined) return { state: 'launched', hash, launchedHash: hash }
  // A file without a link behind it is what a crash in the middle of a load leaves.
  return { state: runtime.loadState === 'not-found' ? 'inactive' : 'loaded', hash }
}

/**
 * The units that are there. A file that cannot be read now is taken for what was last read or written there: a unit that
 * runs is not stopped for want of data. What systemd refused to start was not launched.
 */
export function currentUnitsOf(
  runtimes: ReadonlyMap<string, UnitRuntime>,
  progressOf: (unit: string) => Progress | undefined,
): readonly CurrentUnit[] {
  return [...runtimes].map(([name, runtime]) => {
    const { state = 'inactive', hash: knownHash, launchedHash } = progressOf(name) ?? {}
    const hash = runtime.hash ?? knownHash
    return {
      name,
      state: state === 'launched' && wasRefused(name, runtime) ? 'loaded' : state,
      hash,
      launchedHash,
    }
  })
}
