/**
 * Where the groups are, and what that costs. The cost is a list of sums of squares, of which an earlier one outweighs
 * all later ones. They are whole numbers, so that rounding cannot make a circle of moves look like progress.
 */
import { getOrCreate } from '@cluster/prelude'
import type { ClusterModel } from '../indexes/cluster-model.ts'
import type { UnitEntry } from '../indexes/entries.ts'
import { domainOf } from '../rules/max-per.ts'
import { addAmounts, amountOf, findExcesses } from '../rules/resources.ts'
import { groupNameOf } from '../rules/spread.ts'
import { type MoveGroup, unitsPerYield, type Yielding } from './move-groups.ts'
import type { GroupLimits } from './move-limits.ts'

/** The positions in a `Cost`. The last one makes the shorter of two equally good plans win. */
const tiers = { overLimit: 0, spreadByKey: 1, spreadByMachine: 2, excess: 3, amounts: 4, units: 5, moves: 6 } as const

/** A difference between the costs of two layouts. */
export type Cost = number[]

export const createCost = (): Cost => [0, 0, 0, 0, 0, 0, 0]

/** Overwrites `cost` with `source`, and returns it. */
export function setCost(cost: Cost, source: Cost): Cost {
  for (let tier = 0; tier <= tiers.moves; tier++) cost[tier] = source[tier] ?? 0
  return cost
}

/** Negative if `one` is the lower cost. */
export function compareCosts(one: Cost, other: Cost): number {
  for (let tier = 0; tier <= tiers.moves; tier++) {
    const difference = (one[tier] ?? 0) - (other[tier] ?? 0)
    if (difference !== 0) return difference
  }
  return 0
}

/** One quantity that should be even over cells, which are machines or values of a metadata key. */
type Dimension = {
  readonly tier: number
  readonly cellOfMachine: Int32Array
  readonly weights: Float64Array
  readonly values: Float64Array
  /** Above its limit a cell is overcommitted, or exceeds `MaxPer=`. No move causes either. */
  readonly limits: Float64Array | undefined
}

type Term = { readonly dimension: Dimension; readonly amount: number }

/** The cost of a full machine of average size. */
const fullCost = 2 ** 40

/** The size of a machine in an amount that no machine declares. Only one that ranks can then be in use. */
const unknownSize = 400

/**
 * A move restarts a unit, and costs this share of what the unit would cost alone on its new machine. So two units of
 * nearly the same size are not swapped, and the result is still within this share of the optimum.
 */
const movePrice = 0.01

const squared = (weight: number, value: number): number => Math.round(weight * value * value)

/** Rounded up, so that the smallest excess counts. */
const excessCost = (weight: number, value: number, limit: number): number =>
  value > limit ? Math.ceil(weight * (value - limit) ** 2) : 0

export type Layout = ReturnType<typeof layoutOf>

/** The layout with every group at its origin. */
export function* createLayout(
  model: ClusterModel,
  groups: readonly MoveGroup[],
  limits: GroupLimits,
): Yielding<Layout> {
  const termsOf = yield* createDimensions(model, limits)
  const terms: (readonly Term[])[] = []
  for (const { index, entries } of groups) {
    if (index % unitsPerYield === 0) yield
    const sums = new Map<Dimension, number>()
    for (const { dimension, amount } of entries.flatMap(termsOf))
      sums.set(dimension, addAmounts(sums.get(dimension) ?? 0, amount))
    terms.push(Array.from(sums, ([dimension, amount]) => ({ dimension, amount })))
  }
  return layoutOf(groups, terms)
}

function layoutOf(groups: readonly MoveGroup[], terms: readonly (readonly Term[])[]) {
  const places = groups.map(({ origin }) => origin)
  let movedUnits = 0
  const placeOf = (group: MoveGroup): number => places[group.index] ?? group.origin

  /** Adds the cost of a group that arrives at a machine (1) or leaves it (-1). Cells that also hold `peer` do not change. */
  const addChange = (cost: Cost, group: MoveGroup, machine: number, sign: 1 | -1, peer: number | undefined): void => {
    const isAway = machine !== group.origin
    for (const { dimension, amount } of terms[group.index] ?? []) {
      const { tier, cellOfMachine, weights, values, limits } = dimension
      const cell = cellOfMachine[machine] ?? 0
      if (peer !== undefined && cell === cellOfMachine[peer]) continue
      const weight = weights[cell] ?? 1
      const value = values[cell] ?? 0
      const price = isAway && tier === tiers.amounts ? Math.ceil(movePrice * weight * amount * amount) : 0
      const after = addAmounts(value, sign * amount)
      const isLimit = tier === tiers.overLimit
      if (!isLimit) cost[tier] = (cost[tier] ?? 0) + squared(weight, after) - squared(weight, value) + sign * price
      const limit = limits?.[cell]
      if (limit === undefined) continue
      const excessTier = isLimit ? tier : tiers.excess
      cost[excessTier] = (cost[excessTier] ?? 0) + excessCost(weight, after, limit) - excessCost(weight, value, limit)
    }
    if (isAway) cost[tiers.moves] = (cost[tiers.moves] ?? 0) + sign * group.entries.length
  }

  return {
    placeOf,
    movedUnits: (): number => movedUnits,
    /** Adds to `cost` what a move of the group from its present machine would change. */
    addMoveCost(cost: Cost, group: MoveGroup, to: number): void {
      const from = placeOf(group)
      addChange(cost, group, from, -1, to)
      addChange(cost, group, to, 1, from)
    },
    /** Returns a function that gives a lower bound for the cost of any move of a group. It is valid until the next move. */
    lowerBounds(): (group: MoveGroup) => Cost {
      const lowest = new Map<Dimension, number>()
      const lowestLoadOf = (dimension: Dimension): number =>
        getOrCreate(lowest, dimension, () =>
          dimension.values.reduce(
            (min, value, cell) => Math.min(min, value * (dimension.weights[cell] ?? 1)),
            Infinity,
          ),
        )
      return (group) => {
        const cost = createCost()
        addChange(cost, group, placeOf(group), -1, undefined)
        for (const { dimension, amount } of terms[group.index] ?? []) {
          const { tier } = dimension
          if (tier === tiers.overLimit) continue
          // Finding the emptiest cell of each spread group would take as long as trying all machines.
          const linear = tier < tiers.amounts ? 0 : 2 * amount * lowestLoadOf(dimension)
          cost[tier] = (cost[tier] ?? 0) + Math.floor(linear) + (tier === tiers.amounts ? 0 : amount * amount)
        }
        // A move within one value of the key changes nothing in that tier.
        cost[tiers.spreadByKey] = Math.min(0, cost[tiers.spreadByKey] ?? 0)
        return cost
      }
    },
    move(group: MoveGroup, to: number): void {
      const from = placeOf(group)
      for (const { dimension, amount } of terms[group.index] ?? []) {
        addTo(dimension, from, -amount)
        addTo(dimension, to, amount)
      }
      movedUnits += (Number(to !== group.origin) - Number(from !== group.origin)) * group.entries.length
      places[group.index] = to
    },
  }
}

function addTo({ cellOfMachine, values }: Dimension, machine: number, amount: number): void {
  const cell = cellOfMachine[machine] ?? 0
  values[cell] = addAmounts(values[cell] ?? 0, amount)
}

/** Counts all units of the model, and returns a function that tells what one unit adds to which dimension. */
function* createDimensions(
  model: ClusterModel,
  groupLimits: GroupLimits,
): Yielding<(entry: UnitEntry) => readonly Term[]> {
  const machines = model.machines.inOrder.map(({ machine }) => machine)
  const ones = new Float64Array(machines.length).fill(1)
  const eachItsOwn = Int32Array.from(machines.keys())
  const dimensions = new Map<string, Dimension>()
  const cellsByKey = new Map<
    string,
    { readonly cellOfMachine: Int32Array; readonly domains: readonly (string | undefined)[] }
  >()

  const perMachine = (tier: number, weights: Float64Array = ones, limits?: Float64Array): Dimension => ({
    tier,
    cellOfMachine: eachItsOwn,
    weights,
    values: new Float64Array(machines.length),
    limits,
  })
  const perValue = (key: string, limit?: number): Dimension => {
    const { cellOfMachine, domains } = getOrCreate(cellsByKey, key, () => {
      // Machines that lack the key count as one value.
      const cells = new Map<string | undefined, number>()
      const cellOfMachine = Int32Array.from(machines, (machine) =>
        getOrCreate(cells, domainOf(machine, key), () => cells.size),
      )
      return { cellOfMachine, domains: [...cells.keys()] }
    })
    return {
      tier: limit === undefined ? tiers.spreadByKey : tiers.overLimit,
      cellOfMachine,
      weights: ones,
      values: new Float64Array(domains.length),
      limits:
        limit === undefined ? undefined : Float64Array.from(domains, (domain) => (domain === undefined ? 0 : limit)),
    }
  }
  /** The square of a machine's share counts in proportion to its size. Otherwise the optimum would empty small machines. */
  const perAmount = (name: string): Dimension => {
    const sizes = machines.map(({ capacity }) => amountOf(capacity, name) ?? 0)
    const known = sizes.filter((size) => size > 0)
    const mean = known.length === 0 ? unknownSize : known.reduce((sum, size) => sum + size) / known.length
    const limits = model.machines.inOrder.map(({ machine, units }) => {
      const [excess] = findExcesses(machine.capacity, { [name]: units.allocatedOf(name) }, model.rankOnly)
      return excess?.capacity ?? Number.POSITIVE_INFINITY
    })
    return perMachine(
      tiers.amounts,
      Float64Array.from(sizes, (size) => fullCost / ((size || mean) * mean)),
      limits.some(Number.isFinite) ? Float64Array.from(limits) : undefined,
    )
  }

  const termsOf = ({ unit, group: instances }: UnitEntry): readonly Term[] => {
    const { settings, constraints, requirements, needs = {} } = unit
    const terms: Term[] = []
    const add = (id: string, amount: number, create: () => Dimension) =>
      terms.push({ dimension: getOrCreate(dimensions, id, create), amount })
    const key = requirements.global || constraints?.isSpare ? undefined : settings?.spread
    const group = key === undefined ? undefined : groupNameOf(unit)
    if (key !== undefined && group) {
      if (key !== 'machine') add(`key ${key} ${group}`, 1, () => perValue(key))
      add(`group ${group}`, 1, () => perMachine(tiers.spreadByMachine))
    }
    for (const [limited, limit] of groupLimits.get(instances) ?? [])
      add(`limit ${limited} ${instances?.name}`, 1, () => perValue(limited, limit))
    for (const [resource, amount] of Object.entries(needs))
      if (amount > 0) add(`amount ${resource}`, amount, () => perAmount(resource))
    add('units', 1, () => perMachine(tiers.units))
    return terms
  }
  const known = new Map<UnitEntry, readonly Term[]>()
  const cachedTermsOf = (entry: UnitEntry) => getOrCreate(known, entry, () => termsOf(entry))
  let counted = 0
  for (const [machine, { units }] of model.machines.inOrder.entries()) {
    for (const entry of units.members) {
      if (++counted % unitsPerYield === 0) yield
      for (const { dimension, amount } of cachedTermsOf(entry)) addTo(dimension, machine, amount)
    }
  }
  return cachedTermsOf
}
