/** Finds cycles of `StartAfter=`, in which every unit waits for the next and none starts. */
import { templateOf } from '../names/unit-name.ts'
import type { UnitOption } from '../syntax/unit-option.ts'
import { readFleetSettings } from './settings.ts'

/** The cycles among the given units, as lists of names. An instance that is not given has its template's settings. */
export function findStartAfterCycles(
  units: readonly { readonly name: string; readonly options: readonly UnitOption[] }[],
): readonly (readonly string[])[] {
  const byName = new Map(units.map(({ name, options }) => [name, options]))
  const nextOf = (name: string): readonly string[] => {
    const options = byName.get(name) ?? byName.get(templateOf(name) ?? '')
    if (options !== undefined) return readFleetSettings(name, options).startAfter
    return units.flatMap((unit) => (templateOf(unit.name) === name ? [unit.name] : []))
  }
  const cycles: (readonly string[])[] = []
  const visited = new Set<string>()
  const visit = (name: string, path: readonly string[]): void => {
    // `StartAfter=a@%i%i.service` in `a@.service` leads to ever new names.
    if (path.length > units.length * 2) return
    if (path.includes(name)) cycles.push(path.slice(path.indexOf(name)))
    if (visited.has(name)) return
    visited.add(name)
    for (const next of new Set(nextOf(name))) visit(next, [...path, name])
  }
  for (const { name } of units) visit(name, [])
  // `checkUnit` reports a unit that waits for itself.
  return cycles.filter((cycle) => cycle.length > 1)
}
