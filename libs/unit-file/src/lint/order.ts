/** The ordering graph (After= and Before=) of the linted units. */
import { dependenciesOf, type LintedUnit, type PlacedName } from './linted-unit.ts'
import type { LintedSet } from './rule.ts'

/** `from` starts after `to`, as declared in the file of `unit`. */
export type OrderEdge = {
  readonly from: string
  readonly to: string
  readonly unit: LintedUnit
  readonly name: PlacedName
}

type Edges = ReadonlyMap<string, readonly OrderEdge[]>

/** All ordering edges of a set, indexed by the unit that starts later. */
export const orderOf = (set: LintedSet): Edges => cached(orders, set, edgesOf)

const orders = new WeakMap<LintedSet, Edges>()

function cached<Key extends object, Value>(known: WeakMap<Key, Value>, key: Key, make: (key: Key) => Value): Value {
  const found = known.get(key) ?? make(key)
  known.set(key, found)
  return found
}

function edgesOf({ units }: LintedSet): Edges {
  const edges = new Map<string, OrderEdge[]>()
  const add = (edge: OrderEdge): void => {
    const known = edges.get(edge.from)
    if (known === undefined) edges.set(edge.from, [edge])
    else known.push(edge)
  }
  for (const unit of units) {
    const own = unit.loadedName
    if (own === undefined) continue
    for (const name of dependenciesOf(unit, 'After')) add({ from: own, to: name.loaded, unit, name })
    for (const name of dependenciesOf(unit, 'Before')) add({ from: name.loaded, to: own, unit, name })
  }
  return edges
}

/** Bounds the graph search. */
const stepsMax = 10_000

/**
 * Whether `unit` is transitively ordered after `other`, or requires it. In both cases `other` must not be ordered after
 * `unit`.
 */
export function dependsOn(set: LintedSet, unit: string, other: string): boolean {
  const units = cached(unitsByName, set, ({ units: all }) => new Map(all.map((each) => [each.loadedName, each])))
  const seen = new Set([unit])
  const open = [unit]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    const own = units.get(next)
    const needed = own === undefined ? [] : dependenciesOf(own, 'Requires', 'BindsTo').map(({ loaded }) => loaded)
    for (const name of [...(orderOf(set).get(next) ?? []).map(({ to }) => to), ...needed]) {
      if (name === other || seen.size > stepsMax) return true
      if (seen.has(name)) continue
      seen.add(name)
      open.push(name)
    }
  }
  return false
}

const unitsByName = new WeakMap<LintedSet, ReadonlyMap<string | undefined, LintedUnit>>()
