/** The type of a lint rule: the findings that it can report, and whether it checks a file, a unit or all units. */
import type { LintId } from './catalogue.ts'
import type { LintContext, RuleFinding } from './finding.ts'
import type { LintedFile, LintedUnit } from './linted-unit.ts'

/** All units among the files. */
export type LintedSet = {
  readonly units: readonly LintedUnit[]
  readonly files: readonly LintedFile[]
  /** Names of units with a main file. */
  readonly names: ReadonlySet<string>
}

export type LintRule =
  /** Checks one file; `unit` is the unit that the file belongs to. */
  | {
      readonly kind: 'file'
      readonly ids: readonly LintId[]
      readonly check: (file: LintedFile, unit: LintedUnit, context: LintContext) => Iterable<RuleFinding>
    }
  /** Checks one unit with its drop-ins applied; `set` gives access to the other units. */
  | {
      readonly kind: 'unit'
      readonly ids: readonly LintId[]
      readonly check: (unit: LintedUnit, context: LintContext, set: LintedSet) => Iterable<RuleFinding>
    }
  /** Checks all files together; each finding must name its file. */
  | {
      readonly kind: 'set'
      readonly ids: readonly LintId[]
      readonly check: (set: LintedSet, context: LintContext) => Iterable<RuleFinding & { readonly path: string }>
    }
