/** The three kinds of lint rules: for one file, for one unit, and for all units. */
import type { CrossUnitFinding, LintTargetFacts, RuleFinding } from './finding.ts'
import type { LintedFile, LintedUnit } from './linted-unit.ts'

/** All units and files of one lint run, for rules that check across units. */
export type LintedUnitSet = {
  readonly units: readonly LintedUnit[]
  readonly files: readonly LintedFile[]
  /** Names of units with a main file. */
  readonly names: ReadonlySet<string>
}

/** The rules of one topic. catalogue.ts lists the findings that they report. */
export type LintRules = {
  /** Each checks one file; `unit` is the unit that the file belongs to. */
  readonly file?: readonly ((file: LintedFile, unit: LintedUnit, context: LintTargetFacts) => Iterable<RuleFinding>)[]
  /** Each checks one unit with its drop-ins applied; `set` gives access to the other units. */
  readonly unit?: readonly ((unit: LintedUnit, context: LintTargetFacts, set: LintedUnitSet) => Iterable<RuleFinding>)[]
  /** Each checks all files together. */
  readonly set?: readonly ((set: LintedUnitSet, context: LintTargetFacts) => Iterable<CrossUnitFinding>)[]
}
