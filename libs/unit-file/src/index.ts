/**
 * Parse, edit, evaluate and lint systemd unit files, and expand their specifiers.
 *
 * `evaluateUnit(text)` returns the unit as systemd would load it, `lintUnit({ path, text })` lists its problems, and
 * `setValue(parseUnitFile(text), 'Service', 'Restart', 'always')` changes one line and preserves the rest.
 * @packageDocumentation
 */

export { UnitFileError, type UnitFileErrorCode } from './errors.ts'
export { checkUnit } from './fleet/check-unit.ts'
export { type UnitFailureKind, unitFailureKinds } from './fleet/failure-kinds.ts'
export type { FleetRequirements } from './fleet/fleet-options.ts'
export { readOptionsOrEmpty, type UnitParserDialect } from './fleet/read-options.ts'
export { type ParsedFleetUnit, readUnit, type UnitFileText, type UnitProblem } from './fleet/read-unit.ts'
export { isLoginSecret, loginSecretOf, registryOfImage } from './fleet/registry-logins.ts'
export {
  type FleetSettings,
  type HealthCheck,
  type MaxUnavailable,
  readFleetSettings,
  type SecretReference,
  type UnitPort,
  type UnitTextChange,
} from './fleet/settings.ts'
export { triggeredUnitName } from './fleet/triggered-unit.ts'
export { hashOptions } from './fleet/unit-hash.ts'
export { type LintId, type LintSeverity, lintCatalogue } from './lint/catalogue.ts'
export type { OmittedFindings } from './lint/collector.ts'
export type { LintFile, LintFinding, LintTargetFacts } from './lint/finding.ts'
export { fixUnit, fixUnits, type LintLimits, type LintReport, lintReport, lintUnit, lintUnits } from './lint/lint.ts'
export { sarifLog } from './lint/sarif.ts'
export { escapeName, escapePath, unescapeName, unescapePath } from './names/escape.ts'
export {
  expandSpecifiers,
  placeholderSpecifierContext,
  type SpecifierContext,
  type SpecifierError,
  type SpecifierValues,
} from './names/specifiers.ts'
export { instantiate, mangleUnitName, parseUnitName, type UnitName, type UnitNameParts } from './names/unit-name.ts'
export type { QuadletErrorKind, QuadletProblem, QuadletWarningKind } from './quadlet/problem.ts'
export type { TranslateOptions } from './quadlet/quadlet.ts'
export { type QuadletFile, type QuadletService, type TranslationResult, translateQuadlet } from './quadlet/translate.ts'
export { encodeText } from './syntax/byte-text.ts'
export { addValue, removeValue, setValue } from './syntax/edit.ts'
export { parseUnitFile, renderUnitFile, type UnitFile, type UnitFileBlock } from './syntax/source.ts'
export { renderOptions, type UnitOption } from './syntax/unit-option.ts'
export type { UnitCondition, UnitEnvironmentFile } from './systemd/evaluate-unit.ts'
export {
  type EvaluateOptions,
  evaluateUnit,
  renderMergedUnitFile,
  type UnitEvaluation,
} from './systemd/evaluate-unit.ts'
export { type LoadedUnit, loadUnit } from './systemd/load-unit.ts'
export type { UnitSearchPath } from './systemd/unit-search-path.ts'
export { createUnitTree, type UnitTree, type UnitTreeEntry } from './systemd/unit-tree.ts'
export { renderCommandLine } from './values/command-line.ts'
export { escapeLiteralValue } from './values/literal-value.ts'
export type { UnitMessage } from './values/unit-message.ts'
export type { ExecCommand } from './values/value-parser.ts'
