/** Finds the numbers for remedies: how large a machine would have to be, and how small a unit. */
import { SetMultimap } from '@cluster/prelude'
import { readOptionsOrEmpty } from '@cluster/unit-file/internal'
import type { Amounts, Machine, Unit } from '../model.ts'
import { readPlacementSettings } from '../placement-settings.ts'
import type { Planner } from '../planner.ts'
import { addAmounts, amountOf, freeAmount, hardNeeds, megabyte, type Shortage, sumNeeds } from '../rules/resources.ts'

/** The unit, then the waiting units that follow it by `MachineOf=`, directly or transitively. */
export function withWaitingFollowers(planner: Planner, unit: Unit): readonly Unit[] {
  const followers = new SetMultimap<string, Unit>()
  for (const waiting of planner.unplaced().flatMap((name) => planner.unitByName(name) ?? [])) {
    for (const peer of waiting.name === unit.name ? [] : waiting.requirements.machineOf) followers.add(peer, waiting)
  }
  const together = new Set([unit])
  for (const { name } of together) for (const follower of followers.get(name)) together.add(follower)
  return [...together]
}

/**
 * The amounts that the machine's capacity must reach for these units, beside its own and the global ones. The second
 * answer also leaves room for the waiting units that would get there first. Empty if no capacity would help.
 */
export function findRequiredCapacities(
  planner: Planner,
  together: readonly Unit[],
  machine: Machine,
): readonly Amounts[] {
  const resources = hardNeeds(sumNeeds(together), planner.rankOnly).map(({ resource }) => resource)
  if (resources.length === 0) return [{}]
  const names = together.map(({ name }) => name)
  const unlimited = Object.fromEntries(resources.map((resource) => [resource, Number.MAX_SAFE_INTEGER]))
  const capacity = { ...machine.capacity, ...unlimited }
  return planner.inspect([{ kind: 'put-machine', machine: { ...machine, capacity } }], ({ moves }) => {
    if (planner.placeOf(names[0] ?? '') !== machine.id) return []
    const arrivals = moves.flatMap(({ unit, to }) => (to === machine.id ? unit : []))
    const allocated = planner.allocatedOn(machine.id)
    const without = (some: readonly string[]): Amounts => {
      const unneeded = sumNeeds(some.flatMap((name) => (names.includes(name) ? [] : (planner.unitByName(name) ?? []))))
      const required = (resource: string) =>
        addAmounts(amountOf(allocated, resource) ?? 0, -(amountOf(unneeded, resource) ?? 0))
      return Object.fromEntries(resources.map((each) => [each, toWholeMegabytes(each, required(each), Math.ceil)]))
    }
    return [without(arrivals), without(arrivals.slice(arrivals.indexOf(names[0] ?? '') + 1))]
  })
}

/** By how much the required amounts exceed a capacity. */
export const amountsBeyond = (required: Amounts, capacity: Amounts | undefined): Amounts =>
  Object.fromEntries(
    Object.entries(required).flatMap(([resource, amount]) => {
      const missing = -freeAmount(amountOf(capacity, resource), amount)
      return missing > 0 ? [[resource, missing]] : []
    }),
  )

/** The largest amounts that end these shortages, and leave room for the followers if that is possible. */
export function findLargestFit(shortages: readonly Shortage[], followers: readonly Unit[]): Amounts {
  const reserved = sumNeeds(followers)
  return Object.fromEntries(
    shortages.map(({ resource, needed, capacity, allocated }) => {
      const free = freeAmount(capacity, allocated)
      const beside = freeAmount(free, amountOf(reserved, resource) ?? 0)
      const fit = toWholeMegabytes(resource, beside > 0 ? beside : free, Math.floor)
      // A unit file has only whole amounts.
      return [resource, Number.isInteger(needed) && fit > 1 ? Math.floor(fit) : fit]
    }),
  )
}

const toWholeMegabytes = (resource: string, amount: number, round: (amount: number) => number): number =>
  resource === 'memory' && amount > megabyte ? round(amount / megabyte) * megabyte : amount

/** The lines of `[X-Fleet]` that ask for these amounts. Empty if a unit file cannot express one, such as half a GPU. */
export function needLines(needs: Amounts): readonly string[] {
  const lines = Object.entries(needs).map(needLine)
  const read = readPlacementSettings('any.service', readOptionsOrEmpty(['[X-Fleet]', ...lines, ''].join('\n')))
  return Object.entries(needs).every(([resource, amount]) => amountOf(read?.needs, resource) === amount) ? lines : []
}

function needLine([resource, amount]: readonly [string, number]): string {
  if (resource === 'cpu') return `CPU=${amount}%`
  if (resource !== 'memory') return `Resource=${resource}=${amount}`
  return `Memory=${amount % megabyte === 0 ? `${amount / megabyte}M` : amount}`
}
