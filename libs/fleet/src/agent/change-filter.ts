/** Does a change of the registry concern this machine? The agent wakes only for those that do. Pure. */
import type { RegistryChange } from '../observed-cluster.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { ParsedKey } from '../registry/keyspace.ts'
import { mayBelongHere } from './target.ts'

export type ChangeFilterInput = {
  readonly view: ClusterView
  readonly ownId: string
  /** Whether this machine has the unit, or failed to get it. */
  readonly isKnownHere: (unit: string) => boolean
  /** Whether starts are put off until something happens elsewhere. */
  readonly isWaiting: boolean
}

export function affectsMachine({ units, keys, resync }: RegistryChange, input: ChangeFilterInput): boolean {
  const { view, ownId, isKnownHere, isWaiting } = input
  const isOurs = (unit: string): boolean => isKnownHere(unit) || mayBelongHere(view.units.get(unit), ownId)
  const isRelevant = (meaning: ParsedKey): boolean => {
    switch (meaning.kind) {
      case 'job-object':
      case 'target-state':
      case 'target':
      case 'order':
        return isOurs(meaning.unit)
      case 'unit-text':
        // One that could not be read before, and some unit of ours refers to.
        return [...units].some(isOurs)
      case 'machine':
        return meaning.machine === ownId || isWaiting
      case 'machine-metadata':
        return meaning.machine === ownId
      case 'unit-state':
        return isWaiting
      default:
        return false
    }
  }
  return resync || keys.some(isRelevant)
}
