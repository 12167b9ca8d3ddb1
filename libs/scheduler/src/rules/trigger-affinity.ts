/**
 * Gives sockets, timers, paths and automounts an implicit `MachineOf=` for the unit that they start. systemd can only
 * start a unit on the same machine, and users rarely write the option. Pure.
 */

import { SetMultimap } from '@cluster/prelude'
import { triggeredUnitName, type UnitOption } from '@cluster/unit-file/internal'
import type { Unit } from '../model.ts'

/** A unit with its parsed options. */
type WrittenUnit = Pick<Unit, 'requirements' | 'targetState'> & { readonly options: readonly UnitOption[] }

export function createTriggerAffinity() {
  /** The units with their explicit requirements only. */
  const units = new Map<string, Pick<Unit, 'requirements' | 'targetState'> & { readonly starts?: string | undefined }>()
  const triggersOf = new SetMultimap<string, string>()

  /** Whether a unit follows another one by explicit or implicit `MachineOf=`, directly or transitively. */
  const follows = (name: string, other: string, seen = new Set<string>()): boolean => {
    if (seen.has(name)) return false
    seen.add(name)
    const { requirements, starts } = units.get(name) ?? {}
    const said = requirements?.machineOf ?? []
    const peers = said.length > 0 || starts === undefined ? said : [starts]
    return peers.some((peer) => peer === other || follows(peer, other, seen))
  }

  return {
    /** Adds or updates a unit; `undefined` removes it. */
    take(name: string, unit: WrittenUnit | undefined): void {
      const before = units.get(name)?.starts
      const starts = unit && triggeredUnitName(name, unit.options)
      if (before !== undefined && before !== starts) triggersOf.delete(before, name)
      if (starts !== undefined) triggersOf.add(starts, name)
      if (unit === undefined) units.delete(name)
      else units.set(name, { requirements: unit.requirements, targetState: unit.targetState, starts })
    },
    /** The sockets, timers, paths and automounts that are among these units or start one of them. */
    triggersAffectedBy(names: ReadonlySet<string>): ReadonlySet<string> {
      const found = new Set<string>()
      for (const name of names) {
        if (units.get(name)?.starts !== undefined) found.add(name)
        for (const trigger of triggersOf.get(name)) found.add(trigger)
      }
      return found
    },
    /** The unit's requirements, including the implicit `MachineOf=`. */
    effectiveRequirements(name: string): Unit['requirements'] | undefined {
      const unit = units.get(name)
      const started = units.get(unit?.starts ?? '')
      if (unit?.starts === undefined || started === undefined) return unit?.requirements
      const { requirements, starts } = unit
      // No affinity is added for a started unit that is inactive or global, or if the trigger is global or has its own
      // `MachineOf=`.
      const isPlaced = started.targetState === 'loaded' || started.targetState === 'launched'
      const isSaid = requirements.global || requirements.machineOf.length > 0 || started.requirements.global
      return !isPlaced || isSaid || follows(starts, name) ? requirements : { ...requirements, machineOf: [starts] }
    },
  }
}

/** Returns the units with the implicit `MachineOf=` of sockets, timers, paths and automounts added. Others keep their identity. */
export function withTriggerAffinity<Given extends Unit & WrittenUnit>(units: readonly Given[]): readonly Given[] {
  if (units.every(({ name, options }) => triggeredUnitName(name, options) === undefined)) return units
  const affinity = createTriggerAffinity()
  for (const unit of units) affinity.take(unit.name, unit)
  return units.map((unit) => {
    const requirements = affinity.effectiveRequirements(unit.name) ?? unit.requirements
    return requirements === unit.requirements ? unit : { ...unit, requirements }
  })
}
