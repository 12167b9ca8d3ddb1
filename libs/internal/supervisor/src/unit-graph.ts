/** Builds the dependency graph of a supervisor's units, including the reverse dependencies from `[Install]`. */
import { noDependencies, type UnitDefinition, type UnitGraph } from '@cluster/unit-manager'

/** @param definitions of all units; `undefined` for one that does not load */
export function buildUnitGraph(definitions: ReadonlyMap<string, UnitDefinition | undefined>): UnitGraph {
  const pullers = (key: 'wantedBy' | 'requiredBy', name: string): readonly string[] =>
    [...definitions].flatMap(([other, definition]) => (definition?.[key].includes(name) === true ? [other] : []))
  return new Map(
    Array.from(definitions, ([name, definition]) => {
      // Keep a unit that failed to load in the graph, so that its dependents are refused with its load error.
      if (definition === undefined) return [name, noDependencies]
      const { relations } = definition
      return [
        name,
        {
          ...relations,
          wants: [...relations.wants, ...pullers('wantedBy', name)],
          requires: [...relations.requires, ...pullers('requiredBy', name)],
        },
      ]
    }),
  )
}
