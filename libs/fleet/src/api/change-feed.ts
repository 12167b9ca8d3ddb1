/**
 * What changed in the cluster, and when: enough to tell a client that comes back what it has missed. Only names are kept;
 * a client is told how things are now, and not each step on the way.
 */
import type { Revision } from '@cluster/kv'
import { type Clock, createTrigger, type Trigger } from '@cluster/prelude'
import type { ObservedCluster } from '../observed-cluster.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { ParsedKey } from '../registry/keyspace.ts'

/** A thing that clients see. */
export type Changed =
  | { readonly kind: 'unit'; readonly unit: string }
  | { readonly kind: 'state'; readonly unit: string; readonly machine: string }
  | { readonly kind: 'machine'; readonly machine: string }

export type ChangeFeed = {
  /** What is known of the cluster now; `undefined` while the store is away. */
  readonly view: ObservedCluster['view']
  /** What changed after a revision, the latest last; `undefined` when that is too long ago to be known. */
  readonly since: (revision: number) => readonly Changed[] | undefined
  /** Rings after each change, until the signal fires. */
  readonly follow: (signal: AbortSignal) => Trigger
}

/** Of more things the oldest are forgotten, and a client that asks for them reads everything anew. */
const changesMax = 10_000

export function createChangeFeed(observed: Pick<ObservedCluster, 'view' | 'onChange'>, clock: Clock): ChangeFeed {
  /** In the order of their last change. */
  const changes = new Map<string, { readonly changed: Changed; readonly revision: Revision }>()
  const doorbells = new Set<Trigger>()
  /** Of everything after it is known whether it changed. */
  let knownAfter = Number.POSITIVE_INFINITY
  /** Creating a unit takes several writes. Until the last one, the unit is not in the view, but it is not "gone" either. */
  let listedUnits = new Set<string>()
  const isVisible = (changed: Changed, { units }: ClusterView): boolean => {
    if (changed.kind !== 'unit') return true
    if (!units.has(changed.unit)) return listedUnits.delete(changed.unit)
    listedUnits.add(changed.unit)
    return true
  }

  observed.onChange(({ keys, resync }) => {
    const view = observed.view()
    if (view === undefined) return
    const { revision } = view
    if (resync) {
      changes.clear()
      listedUnits = new Set(view.units.keys())
      knownAfter = revision
    } else {
      for (const changed of [...keys.flatMap(changedBy), ...changedWithMachines(view, keys)]) {
        if (!isVisible(changed, view)) continue
        const name = Object.values(changed).join(' ')
        changes.delete(name)
        changes.set(name, { changed, revision })
      }
      for (const [name, { revision: at }] of changes) {
        if (changes.size <= changesMax) break
        changes.delete(name)
        knownAfter = at
      }
    }
    for (const trigger of doorbells) trigger.notify()
  })

  return {
    view: observed.view,
    since: (revision) =>
      revision < knownAfter
        ? undefined
        : [...changes.values()].flatMap((change) => (change.revision > revision ? [change.changed] : [])),
    follow(signal) {
      const trigger = createTrigger(clock)
      doorbells.add(trigger)
      signal.addEventListener('abort', () => doorbells.delete(trigger), { once: true })
      return trigger
    },
  }
}

/** What a machine says of its units counts while it is listed: the keys of that stay as they are when it goes or returns. */
function changedWithMachines({ states }: ClusterView, meanings: readonly ParsedKey[]): readonly Changed[] {
  const machines = new Set(meanings.flatMap((meaning) => (meaning.kind === 'machine' ? [meaning.machine] : [])))
  if (machines.size === 0) return []
  return [...states].flatMap(([unit, by]) =>
    [...by.keys()].filter((machine) => machines.has(machine)).flatMap((machine) => stateAndUnit(unit, machine)),
  )
}

const stateAndUnit = (unit: string, machine: string): readonly Changed[] => [
  { kind: 'state', unit, machine },
  { kind: 'unit', unit },
]

/** What a client sees differently when a key changes. */
function changedBy(meaning: ParsedKey): readonly Changed[] {
  switch (meaning.kind) {
    case 'job-object':
    case 'target-state':
    case 'target':
    case 'heartbeat':
    case 'came-from':
      return [{ kind: 'unit', unit: meaning.unit }]
    case 'unit-state':
      return stateAndUnit(meaning.unit, meaning.machine)
    case 'machine':
    case 'machine-metadata':
    case 'cordon':
      return [{ kind: 'machine', machine: meaning.machine }]
    default:
      return []
  }
}
