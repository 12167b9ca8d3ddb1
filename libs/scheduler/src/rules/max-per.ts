/**
 * `MaxPer=`, the hard form of `Spread=`: at most N instances of a group in each domain. A domain is the machines with
 * one value of a metadata key. As with Nomad's `distinct_property`, a machine without the key gets no instance, and a
 * running instance is never evicted.
 */
import type { Machine, Unit } from '../model.ts'
import type { Policy } from '../policy.ts'
import { isAwayFromHome } from './constraints.ts'

/** A limit of `MaxPer=` that admits no further instance to a machine. */
export type ReachedLimit = {
  readonly key: string
  readonly limit: number
  /** The machine's value of the key. Absent if it has none. */
  readonly value?: string | undefined
  /** The number of other instances in the domain, and the first of them by name. */
  readonly count: number
  readonly unit?: string | undefined
}

/** The machine's domain under a key; `undefined` if it lacks the key. */
export function domainOf({ id, metadata = {} }: Pick<Machine, 'id' | 'metadata'>, key: string): string | undefined {
  if (key === 'machine') return id
  return Object.hasOwn(metadata, key) ? metadata[key] : undefined
}

/** The domain of an instance whose machine may be anywhere. It counts in every domain. */
export const anyDomain = Symbol('any domain')

/** Where an instance counts under one key. */
export type Domain = string | typeof anyDomain

/**
 * Where a unit counts while its machine is drained or down: it may be running there, or start again. That is known only
 * from `constraints.host`.
 */
export function domainWhileAbsent({ settings, constraints }: Unit, id: string, key: string): Domain | undefined {
  if (key === 'machine' || settings?.maxPer === undefined || !Object.hasOwn(settings.maxPer, key)) return undefined
  return constraints?.host?.id === id ? domainOf(constraints.host, key) : anyDomain
}

/**
 * Whether a unit that fits nowhere else stays assigned to its lost machine, which would start it if it returned. A unit
 * in an unknown domain does not, because it would count in all domains for as long as the machine is lost.
 */
export function keepsLostPlace(unit: Unit, id: string, { lostPlaces }: Policy): boolean {
  if (lostPlaces !== 'kept-until-another-fits' || isAwayFromHome(unit, id)) return false
  return unit.constraints?.host?.id === id || Object.keys(unit.settings?.maxPer ?? {}).every((key) => key === 'machine')
}

/** Renders a reached limit as a clause: `at most 1 per rack is allowed, and rack=a has db@1`. */
export function reachedLimitText({ key, limit, value, count, unit }: ReachedLimit): string {
  const rule = `at most ${limit} per ${key} ${limit === 1 ? 'is' : 'are'} allowed`
  if (value === undefined) return `${rule}, and the machine has no ${key} in its metadata`
  const domain = key === 'machine' ? 'the machine' : `${key}=${value}`
  return `${rule}, and ${domain} has ${unit}${count > 1 ? ` and ${count - 1} more` : ''}`
}
