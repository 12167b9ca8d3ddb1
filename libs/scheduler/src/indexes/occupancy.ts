/**
 * The units on one machine, with counts of the globs that they declare and the globs that match their names. A conflict
 * check takes one lookup per glob of the unit, however many units the machine has.
 */
import type { Amounts, Unit } from '../model.ts'
import { addAmounts, amountOf, sumNeeds } from '../rules/resources.ts'
import {
  compareByName,
  conflictBetween,
  findFirstUnitByName,
  replacesRelation,
  type UnitEntry,
  type UnitsOnMachine,
} from './entries.ts'

/** A class, because there are thousands of instances: closures per instance would take ten times the memory. */
export class MachineOccupancy implements UnitsOnMachine {
  /** Each entry stores its index in `slot`, so a removal can move the last entry into the gap. */
  readonly #scheduled: UnitEntry[] = []
  #globals: Set<UnitEntry> | undefined
  // Created on demand, because many machines have no unit with globs.
  #conflictCarriers: Counts | undefined
  #replaceCarriers: Counts | undefined
  #matches: Counts | undefined
  /** A list, because it is faster than a map for the few resources that a machine has. */
  #allocated: { readonly resource: string; amount: number }[] | undefined
  /** Kept until the next change, for the rules of the caller. */
  #sorted: readonly Unit[] | undefined

  get members(): readonly UnitEntry[] {
    return this.#globals === undefined ? this.#scheduled : [...this.#scheduled, ...this.#globals]
  }

  get scheduled(): readonly UnitEntry[] {
    return this.#scheduled
  }

  has(entry: UnitEntry): boolean {
    if (entry.isGlobal) return this.#globals?.has(entry) === true
    return entry.slot < this.#scheduled.length && this.#scheduled[entry.slot] === entry
  }

  add(entry: UnitEntry): void {
    if (this.has(entry)) return
    if (entry.isGlobal) {
      this.#globals ??= new Set()
      this.#globals.add(entry)
    } else entry.slot = this.#scheduled.push(entry) - 1
    this.#count(entry, 1)
  }

  remove(entry: UnitEntry): void {
    if (!this.has(entry)) return
    if (entry.isGlobal) {
      this.#globals?.delete(entry)
      if (this.#globals?.size === 0) this.#globals = undefined
    } else {
      const last = this.#scheduled.pop()
      if (last !== undefined && last !== entry) {
        this.#scheduled[entry.slot] = last
        last.slot = entry.slot
      }
    }
    this.#count(entry, -1)
  }

  get allocated(): Amounts {
    return Object.fromEntries(
      (this.#allocated ?? []).flatMap(({ resource, amount }) => (amount > 0 ? [[resource, amount]] : [])),
    )
  }

  allocatedOf(resource: string): number {
    return this.#sumOf(resource)?.amount ?? 0
  }

  othersThan(entry: UnitEntry): readonly Unit[] {
    this.#sorted ??= Object.freeze(this.members.toSorted(compareByName).map(({ unit }) => unit))
    return this.has(entry) ? this.#sorted.filter((unit) => unit !== entry.unit) : this.#sorted
  }

  hasConflict(entry: UnitEntry): boolean {
    return this.#meets(entry, entry.shape.conflicts, this.#conflictCarriers)
  }

  firstConflict(entry: UnitEntry): UnitEntry | undefined {
    if (!this.hasConflict(entry)) return undefined
    return findFirstUnitByName(this.members, (other) => conflictBetween(entry, other) !== undefined)
  }

  mayReplace(entry: UnitEntry): boolean {
    return this.#meets(entry, entry.shape.replaces, this.#replaceCarriers)
  }

  firstReplace(entry: UnitEntry): UnitEntry | undefined {
    if (!this.mayReplace(entry)) return undefined
    return findFirstUnitByName(this.members, (other) => replacesRelation(entry, other) !== undefined)
  }

  #count(entry: UnitEntry, by: number): void {
    const { conflicts, replaces, matchedBy } = entry.shape
    this.#sorted = undefined
    if (entry.unit.needs !== undefined) this.#allocate(entry.unit.needs, by)
    if (conflicts.length > 0) this.#conflictCarriers = counted(this.#conflictCarriers, conflicts, by)
    if (replaces.length > 0) this.#replaceCarriers = counted(this.#replaceCarriers, replaces, by)
    if (matchedBy.length > 0) this.#matches = counted(this.#matches, matchedBy, by)
  }

  #sumOf(resource: string) {
    if (this.#allocated !== undefined) for (const sum of this.#allocated) if (sum.resource === resource) return sum
    return undefined
  }

  #allocate(needs: Amounts, by: number): void {
    for (const resource of Object.keys(needs)) {
      const sum = this.#sumOf(resource)
      const amount = addAmounts(0, needs[resource] ?? 0)
      if (sum === undefined) this.#allocated = [...(this.#allocated ?? []), { resource, amount }]
      else if (sum.amount <= Number.MAX_SAFE_INTEGER) sum.amount = addAmounts(sum.amount, by * amount)
      // Such a sum has lost its last digits, so a subtraction would not give them back.
      else sum.amount = amountOf(sumNeeds(this.members.map(({ unit }) => unit)), resource) ?? 0
    }
  }

  /** Whether another unit on this machine declares a glob that matches `entry`, or is matched by a glob of `entry`. */
  #meets(entry: UnitEntry, own: readonly number[], carriers: Counts | undefined): boolean {
    const { matchedBy } = entry.shape
    if (carriers !== undefined) {
      for (const glob of matchedBy) {
        const count = carriers.get(glob) ?? 0
        if (count > 1 || (count === 1 && !(own.includes(glob) && this.has(entry)))) return true
      }
    }
    const matches = this.#matches
    if (matches !== undefined) {
      for (const glob of own) {
        const count = matches.get(glob) ?? 0
        if (count > 1 || (count === 1 && !(matchedBy.includes(glob) && this.has(entry)))) return true
      }
    }
    return false
  }
}

/** For each glob ID, the number of units on the machine that declare the glob, or whose names it matches. */
type Counts = Map<number, number>

function counted(counts: Counts = new Map(), globs: readonly number[], by: number): Counts {
  for (const glob of globs) {
    const sum = (counts.get(glob) ?? 0) + by
    if (sum === 0) counts.delete(glob)
    else counts.set(glob, sum)
  }
  return counts
}
