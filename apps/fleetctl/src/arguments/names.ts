/** From what a person types to units: docs/rules/fleet.md §10.2. */
import type { UnitArgument } from '@cluster/fleet-ops'
import { defaultFleetSuffix, hasFleetUnitType } from '@cluster/unit-file'
import type { LocalFiles } from '../files/local-files.ts'

const baseName = (path: string): string => path.slice(path.lastIndexOf('/') + 1)

/** `apache@1` → `apache@1.service`; a unit given twice counts once (trap 59), at its first place. */
export function unitArguments(args: readonly string[]): readonly UnitArgument[] {
  const byName = new Map<string, UnitArgument>()
  for (const arg of args) {
    const path = defaultFleetSuffix(arg)
    const name = baseName(path)
    const before = byName.get(name)
    if (before === undefined) byName.set(name, { path, name, typed: baseName(arg), otherPaths: [] })
    else if (before.path !== path) byName.set(name, { ...before, otherPaths: [...before.otherPaths, path] })
  }
  return [...byName.values()]
}

/** Whether a shell would take it for a pattern. No name of a unit has any of these characters. */
export const isPattern = (text: string): boolean => /[*?[{]/.test(text)

/**
 * Patterns that no shell has expanded, such as `units/*.service`, replaced by the unit files they match, in order of
 * name. An argument that names a file, or matches none, stays as it is.
 */
export async function expandPatterns(args: readonly string[], files: LocalFiles): Promise<readonly string[]> {
  const expanded = await Promise.all(
    args.map(async (arg) => {
      if (!isPattern(arg) || (await files.exists(arg))) return [arg]
      const matches = (await files.glob(arg)).filter(hasFleetUnitType)
      return matches.length === 0 ? [arg] : [...matches].sort()
    }),
  )
  return expanded.flat()
}
