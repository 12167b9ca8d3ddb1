/** Builds the unit states and orders of a view. */
import type { KvEntry } from '@cluster/kv'
import { excerpt } from '@cluster/prelude'
import { forEachYielding, type Yielding } from '../yielding.ts'
import type { ClusterView, RegistryOrder } from './cluster-view.ts'
import { decodeOrder, decodeUnitState, type UnitState } from './codec.ts'
import type { ParsedKey } from './keyspace.ts'
import { createSnapshotMap } from './snapshot-map.ts'
import type { ViewProblems } from './view-problems.ts'

export type StateKey = Extract<ParsedKey, { readonly kind: 'unit-state' | 'order' }>

export type ViewStates = {
  /** Applies the current entry of a key; `undefined` means deleted. */
  readonly take: (meaning: StateKey, entry: KvEntry | undefined) => void
  readonly settle: (batchSize: number) => Yielding<void>
  readonly snapshot: () => Pick<ClusterView, 'states' | 'orders'>
}

export function createViewStates({ report, usable }: ViewProblems): ViewStates {
  const byMachine = new Map<string, Map<string, UnitState>>()
  const states = createSnapshotMap<string, ReadonlyMap<string, UnitState>>()
  const orders = createSnapshotMap<string, readonly RegistryOrder[]>()
  let stale = new Set<string>()

  const takeOrder = (unit: string, machine: string | undefined, entry: KvEntry | undefined): void => {
    const order = entry && usable(entry, decodeOrder)
    const others = (orders.get(unit) ?? []).filter((other) => other.machine !== machine)
    const all = order === undefined ? others : [...others, { ...order, machine }]
    if (all.length === 0) orders.delete(unit)
    else orders.set(unit, all.sort(byOrderId))
  }

  const takeState = (unit: string, machine: string, entry: KvEntry | undefined): void => {
    const found = entry && usable(entry, decodeUnitState)
    // Old fleet versions omit the machine from the value, so it comes from the key. A value that names another machine
    // is rejected.
    const isOwn = found?.machine === '' || found?.machine === machine
    if (entry !== undefined && found !== undefined && !isOwn) {
      report(entry.key, `it is said to be of machine "${excerpt(found.machine)}", unlike the key`)
    }
    const ofUnit = byMachine.get(unit) ?? new Map<string, UnitState>()
    if (found === undefined || !isOwn) ofUnit.delete(machine)
    else ofUnit.set(machine, { ...found, machine })
    if (ofUnit.size === 0) byMachine.delete(unit)
    else byMachine.set(unit, ofUnit)
    stale.add(unit)
  }

  const settleUnit = (unit: string): void => {
    const ofUnit = byMachine.get(unit)
    if (ofUnit === undefined) states.delete(unit)
    else states.set(unit, new Map([...ofUnit].sort(([one], [other]) => (one < other ? -1 : 1))))
  }

  return {
    take(meaning, entry) {
      const { unit, machine } = meaning
      if (meaning.kind === 'order') takeOrder(unit, machine, entry)
      else takeState(unit, meaning.machine, entry)
    },
    *settle(batchSize) {
      const touched = stale
      stale = new Set()
      yield* forEachYielding(touched, batchSize, settleUnit)
    },
    snapshot: () => ({ states: states.snapshot(), orders: orders.snapshot() }),
  }
}

/** An order for one machine and an order for all may have the same ID, so the machine breaks the tie. */
const byOrderId = (one: RegistryOrder, other: RegistryOrder): number =>
  one.id < other.id || (one.id === other.id && (one.machine ?? '') < (other.machine ?? '')) ? -1 : 1
