/** Arithmetic and wording for the amounts that units need and machines have. */

import { compareUtf8 } from '@cluster/prelude'
import { SchedulerError } from '../errors.ts'
import type { Amounts, Machine, Unit } from '../model.ts'

/** An amount that must fit on the unit's machine. */
export type Need = { readonly resource: string; readonly amount: number }

/** More of a resource is needed than a machine has free. */
export type Shortage = {
  readonly resource: string
  readonly needed: number
  /** What the other units on the machine need. */
  readonly allocated: number
  /** Absent if the machine does not declare the resource. */
  readonly capacity?: number | undefined
}

/** The amount of a resource; `undefined` if it is not listed. A resource may be named like a method of `Object`. */
export const amountOf = (amounts: Amounts | undefined, resource: string): number | undefined =>
  amounts !== undefined && Object.hasOwn(amounts, resource) ? amounts[resource] : undefined

/** A sum rounded to six decimal places, so that it does not depend on the order in which units came and went. */
export function addAmounts(one: number, other: number): number {
  if (Number.isInteger(one) && Number.isInteger(other)) return one + other
  const millionths = Math.round(one * 1e6) + Math.round(other * 1e6)
  return Number.isFinite(millionths) ? millionths / 1e6 : one + other
}

/** What these units need together. */
export function sumNeeds(units: Iterable<Pick<Unit, 'needs'>>): Amounts {
  const sums = new Map<string, number>()
  for (const { needs = {} } of units) {
    for (const [name, amount] of Object.entries(needs)) sums.set(name, addAmounts(sums.get(name) ?? 0, amount))
  }
  return Object.fromEntries(sums)
}

const none: readonly Need[] = []

const byResource = (one: Need, other: Need): number => compareUtf8(one.resource, other.resource)

/** The amounts that must fit, in name order: all but those that only rank. */
export function hardNeeds(needs: Amounts | undefined, rankOnly: readonly string[]): readonly Need[] {
  if (needs === undefined) return none
  const hard: Need[] = []
  for (const resource of Object.keys(needs)) {
    const amount = addAmounts(0, needs[resource] ?? 0)
    if (amount > 0 && !rankOnly.includes(resource)) hard.push({ resource, amount })
  }
  return hard.sort(byResource)
}

/** What is left of a resource. It is negative on an overcommitted machine. */
export const freeAmount = (capacity: number | undefined, allocated: number): number =>
  addAmounts(capacity ?? 0, -allocated)

/** The needs that do not fit on a machine beside what is allocated there. */
export const findShortages = (needs: readonly Need[], machine: Machine, allocated: Amounts): readonly Shortage[] =>
  needs.flatMap(({ resource, amount: needed }) => {
    const [capacity, taken = 0] = [amountOf(machine.capacity, resource), amountOf(allocated, resource)]
    return needed > freeAmount(capacity, taken) ? { resource, needed, allocated: taken, capacity } : []
  })

/** A machine has none of a resource that it does not declare, but it has some memory, of an unknown size. */
export const isKnownCapacity = (resource: string, capacity: number | undefined): boolean =>
  capacity !== undefined || resource !== 'memory'

/** A resource of which a machine's units need more than it has. */
export type Excess = { readonly resource: string; readonly allocated: number; readonly capacity: number }

/** The overcommitted resources of one machine, in name order. One that only ranks never is, nor memory that is not declared. */
export const findExcesses = (
  capacities: Amounts | undefined,
  allocations: Amounts | undefined,
  rankOnly: readonly string[],
): readonly Excess[] =>
  hardNeeds(allocations, rankOnly).flatMap(({ resource, amount: allocated }) => {
    const capacity = amountOf(capacities, resource)
    const isExcess = isKnownCapacity(resource, capacity) && freeAmount(capacity, allocated) < 0
    return isExcess ? { resource, allocated, capacity: capacity ?? 0 } : []
  })

/** By how much the machine is too small. */
export const missingAmount = ({ needed, allocated, capacity }: Shortage): number =>
  addAmounts(needed, -freeAmount(capacity, allocated))

/** Renders what is missing: `210 MB short of memory`, `50% short of CPU`, `1 gpu short`. */
export const shortText = (resource: string, missing: number): string => {
  const [amount, noun] = [quantityText(resource, missing, Math.ceil), nouns.get(resource)]
  return noun === undefined ? `${amount} ${resource} short` : `${amount} short of ${noun}`
}

/** Renders a shortage as a clause: `210 MB short of memory: it needs 512 MB, and 302 MB of 1 GB are free`. */
export function shortageText(shortage: Shortage): string {
  const { resource, needed, allocated, capacity } = shortage
  const short = shortText(resource, missingAmount(shortage))
  if (!isKnownCapacity(resource, capacity)) {
    return `it needs ${sizeText(needed, Math.ceil)} of memory, but the machine declares none`
  }
  if (!capacity) return `${short}: the machine has none`
  const text = (amount: number, round: Rounding) => quantityText(resource, amount, round)
  const free = text(Math.max(0, freeAmount(capacity, allocated)), Math.floor)
  return `${short}: it needs ${text(needed, Math.ceil)}, and ${free} of ${text(capacity, Math.floor)} are free`
}

/** Renders amounts, rounded up: `512 MB of memory`, `150% of CPU`, `2 gpu`. */
export const amountTexts = (amounts: Amounts | undefined): readonly string[] =>
  hardNeeds(amounts, []).map(({ resource, amount }) => {
    const noun = nouns.get(resource)
    return `${quantityText(resource, amount, Math.ceil)} ${noun === undefined ? resource : `of ${noun}`}`
  })

/** The resources whose amounts have a unit of measurement. */
const nouns = new Map([
  ['memory', 'memory'],
  ['cpu', 'CPU'],
])

function quantityText(resource: string, amount: number, round: Rounding): string {
  if (resource === 'memory') return sizeText(amount, round)
  return resource === 'cpu' ? `${amount}%` : `${amount}`
}

type Rounding = (amount: number) => number

/** A megabyte as in `Memory=1M`. */
export const megabyte = 1024 ** 2

function sizeText(bytes: number, round: Rounding): string {
  const gigabytes = bytes / megabyte / 1024
  if (gigabytes >= 10 || (gigabytes >= 1 && Number.isInteger(gigabytes))) return `${round(gigabytes * 10) / 10} GB`
  return bytes >= megabyte || bytes === 0 ? `${round(bytes / megabyte)} MB` : `${bytes} bytes`
}

/** @throws SchedulerError scheduler/invalid-amount */
export function checkAmounts(amounts: Amounts | undefined, field: 'needs' | 'capacity', owner: string): void {
  if (amounts === undefined) return
  const refuse = (what: string, value: unknown): never => {
    const found = typeof value === 'number' ? value : `of type ${typeof value}`
    throw new SchedulerError('scheduler/invalid-amount', `${what} of ${owner} is ${found}`, {
      hint: `give finite numbers that are not negative, and memory in bytes: ${field}: { gpu: 1, memory: 2 ** 30 }`,
    })
  }
  if (typeof amounts !== 'object' || amounts === null || Symbol.iterator in amounts) refuse(field, amounts)
  for (const resource of Object.keys(amounts)) {
    const amount = amounts[resource] ?? Number.NaN
    if (!Number.isFinite(amount) || amount < 0) refuse(`${field}.${resource}`, amounts[resource])
  }
}
