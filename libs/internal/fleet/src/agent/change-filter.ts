/** Filters registry changes, so that the agent wakes only for those that affect its machine. Pure. */
import type { RegistryChange } from '../observed-cluster.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import { keyWakesWatcher } from '../registry/keys.ts'
import type { ParsedKey } from '../registry/keyspace.ts'
import { isScheduledHereOrGlobal } from './target.ts'

export type ChangeFilterInput = {
  readonly view: ClusterView
  readonly ownId: string
  /** Whether this machine has the unit, or has failed to load it. */
  readonly isKnownHere: (unit: string) => boolean
  /** Whether the agent holds back a start until something changes on another machine. */
  readonly isWaiting: boolean
}

export function affectsMachine({ units, keys, resync }: RegistryChange, input: ChangeFilterInput): boolean {
  const { view, ownId, isKnownHere, isWaiting } = input
  const isOurs = (unit: string): boolean => isKnownHere(unit) || isScheduledHereOrGlobal(view.units.get(unit), ownId)
  const isOwnMachineText = (hash: string): boolean =>
    [...view.records.machineText].some(([path, value]) => value === hash && path.endsWith(`/${ownId}`))
  const isRelevant = (key: ParsedKey): boolean => {
    if (isWaiting && keyWakesWatcher(key, 'waiting-agent')) return true
    if (!keyWakesWatcher(key, 'agent')) return false
    // A unit file may reach the registry after the units that refer to its hash; only then can they be read.
    if (key.kind === 'unit-text') return [...units].some(isOurs) || isOwnMachineText(key.hash)
    // A machine without any unit of the set may hold its secret for a task, and must delete that when the task is over.
    if (key.kind === 'backup') return true
    if (key.kind === 'machine-text') return key.machine === ownId
    if ('unit' in key) return isOurs(key.unit)
    return !('machine' in key) || key.machine === ownId
  }
  return resync || keys.some(isRelevant)
}
