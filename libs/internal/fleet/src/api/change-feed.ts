/**
 * Records which units, states and machines changed at which revision, so that a watch can resume. It keeps only names:
 * a client gets the current value, not each intermediate one.
 */

import type { Clock, Trigger } from '@cluster/prelude'
import { createTrigger } from '@cluster/prelude'
import type { ObservedCluster } from '../observed-cluster.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { ParsedKey } from '../registry/keyspace.ts'
import { createChangeLog } from './change-log.ts'

/** Identifies a unit, state or machine that has changed. */
export type ChangedEntity =
  | { readonly kind: 'unit'; readonly unit: string }
  | { readonly kind: 'state'; readonly unit: string; readonly machine: string }
  | { readonly kind: 'machine'; readonly machine: string }

export type ChangeFeed = ReturnType<typeof createChangeFeed>

/** Size of the history. A client that resumes from an older revision gets a full snapshot. */
const changesMax = 10_000

export function createChangeFeed(observed: Pick<ObservedCluster, 'view' | 'onChange'>, clock: Clock) {
  let changes = createChangeLog<ChangedEntity>(changesMax, Number.POSITIVE_INFINITY)
  /** Units that clients know. Only these get `unit-gone`; a unit that is still being created is absent too. */
  let listedUnits = new Set<string>()
  const isVisible = (changed: ChangedEntity, { units }: ClusterView): boolean => {
    if (changed.kind !== 'unit') return true
    if (!units.has(changed.unit)) return listedUnits.delete(changed.unit)
    listedUnits.add(changed.unit)
    return true
  }

  observed.onChange(({ keys, resync }, view) => {
    const { revision } = view
    if (resync) {
      changes = createChangeLog(changesMax, revision)
      listedUnits = new Set(view.units.keys())
    } else {
      for (const changed of [...keys.flatMap(changedBy), ...changedWithMachines(view, keys)]) {
        if (isVisible(changed, view)) changes.add(Object.values(changed).join(' '), changed, revision)
      }
    }
  })

  return {
    /** The current view of the cluster; `undefined` while the store is unreachable. */
    view: observed.view,
    /** The changes after a revision, oldest first; `undefined` if the history does not reach back that far. */
    since: (revision: number): readonly ChangedEntity[] | undefined => changes.since(revision),
    /** Returns a trigger that is notified after each change, until the signal fires. */
    follow(signal: AbortSignal): Trigger {
      const trigger = createTrigger(clock)
      observed.onChange(trigger.notify, signal)
      return trigger
    },
  }
}

/**
 * A machine's unit states are listed only while the machine is up. They change for clients when it leaves or returns,
 * although their keys do not.
 */
function changedWithMachines({ storedStates }: ClusterView, meanings: readonly ParsedKey[]): readonly ChangedEntity[] {
  const machines = new Set(meanings.flatMap((meaning) => (meaning.kind === 'machine' ? [meaning.machine] : [])))
  if (machines.size === 0) return []
  return [...storedStates].flatMap(([unit, by]) =>
    [...by.keys()].filter((machine) => machines.has(machine)).flatMap((machine) => stateAndUnit(unit, machine)),
  )
}

const stateAndUnit = (unit: string, machine: string): readonly ChangedEntity[] => [
  { kind: 'state', unit, machine },
  { kind: 'unit', unit },
]

/** The entities that a client sees change when this registry key changes. */
function changedBy(meaning: ParsedKey): readonly ChangedEntity[] {
  switch (meaning.kind) {
    case 'job-object':
    case 'target-state':
    case 'target':
    case 'heartbeat':
    case 'came-from':
    case 'job-runs':
      return [{ kind: 'unit', unit: meaning.unit }]
    case 'unit-state':
      return stateAndUnit(meaning.unit, meaning.machine)
    case 'machine':
    case 'machine-metadata':
    case 'certified-address':
    case 'cordon':
      return [{ kind: 'machine', machine: meaning.machine }]
    default:
      return []
  }
}
