/**
 * Write, parse, edit, evaluate and lint systemd unit files, expand their specifiers, and convert Quadlet files.
 *
 * `renderCommandLine(words)` writes an `ExecStart=` whose words arrive unchanged, `evaluateUnit(text)` returns the unit as
 * systemd would load it, and `lintUnit({ path, text })` lists its problems. Every function throws a `UnitFileError` with
 * the code `unit-file/invalid-argument` for an argument of the wrong type.
 * @packageDocumentation
 */

export type { Result } from '@cluster/prelude'
export { UnitFileError, type UnitFileErrorCode } from './errors.ts'
export { checkUnit } from './fleet/check-unit.ts'
export type { UnitProblem } from './fleet/read-unit.ts'
export type { LintFile, LintFinding, LintTargetFacts } from './lint/finding.ts'
export { fixUnit, type LintLimits, type LintReport, lintReport, lintUnit, lintUnits } from './lint/lint.ts'
export { sarifLog } from './lint/sarif.ts'
export { escapeName, escapePath, unescapeName, unescapePath } from './names/escape.ts'
export { expandSpecifiers, type SpecifierError, type SpecifierValues } from './names/specifiers.ts'
export { instantiate, parseUnitName, type UnitNameParts } from './names/unit-name.ts'
export type { QuadletProblem } from './quadlet/problem.ts'
export type { TranslateOptions } from './quadlet/quadlet.ts'
export { type QuadletFile, type QuadletService, type TranslationResult, translateQuadlet } from './quadlet/translate.ts'
export { addValue, getValue, removeValue, setValue } from './syntax/edit.ts'
export { parseUnitFile, renderUnitFile, type UnitFile, type UnitFileBlock } from './syntax/source.ts'
export {
  type EvaluateOptions,
  evaluateUnit,
  renderMergedUnitFile,
  type UnitEvaluation,
} from './systemd/evaluate-unit.ts'
export { type LoadedUnit, loadUnit } from './systemd/load-unit.ts'
export { createUnitTree, type UnitTree, type UnitTreeEntry } from './systemd/unit-tree.ts'
export { renderCommandLine } from './values/command-line.ts'
export { expandCommandArguments } from './values/exec-environment.ts'
export { escapeLiteralValue } from './values/literal-value.ts'
export type { UnitMessage } from './values/unit-message.ts'
export type { ExecCommand } from './values/value-parser.ts'
