/**
 * Parse, edit, evaluate and lint systemd unit files.
 *
 * `evaluateUnit(text)` returns the unit as systemd would load it, `lintUnit({ path, text })` lists its problems, and
 * `setValue(parseUnitFile(text), 'Service', 'Restart', 'always')` changes one line and preserves the rest.
 * @packageDocumentation
 */

// Parsing and editing.

export { UnitFileError, type UnitFileErrorCode } from './errors.ts'
export { encodeText } from './syntax/byte-text.ts'
export { addValue, escapeLiteralValue, removeValue, setValue } from './syntax/edit.ts'
export { parseUnitFile, renderUnitFile, type UnitFile, type UnitFileBlock } from './syntax/source.ts'

// Evaluation by systemd's rules.

export { placeholderSpecifierContext, type SpecifierContext } from './names/specifiers.ts'
export {
  type EvaluateOptions,
  evaluateUnit,
  renderMergedUnitFile,
  type UnitEvaluation,
} from './systemd/evaluate-unit.ts'
export type { UnitMessage } from './values/unit-message.ts'

// Lint.

export { type CatalogueEntry, type LintId, type LintSeverity, lintCatalogue } from './lint/catalogue.ts'
export type { LintFile, LintFinding, LintTargetFacts } from './lint/finding.ts'
export { fixUnit, fixUnits, type LintLimits, type LintReport, lintReport, lintUnit, lintUnits } from './lint/lint.ts'
export { sarifLog } from './lint/sarif.ts'

// Validation for a cluster.

export { checkUnit, type ParsedFleetUnit, readUnit, type UnitFileText, type UnitProblem } from './fleet/read-unit.ts'
export { renderOptions, type UnitOption } from './syntax/unit-option.ts'

// Unit names.

export { escapeName, escapePath, unescapeName, unescapePath } from './names/escape.ts'
export { mangleUnitName, parseUnitName, type UnitName, type UnitNameParts } from './names/unit-name.ts'

// A machine's unit directories: aliases, templates, drop-ins, masks, `systemctl enable`.

export { enableUnits, linkUnits, maskUnits, unitFileStates } from './install/install.ts'
export { type LoadedUnit, loadUnit } from './systemd/load-unit.ts'
export { createUnitTree, type UnitTree, type UnitTreeEntry } from './systemd/unit-tree.ts'

// ---- For packages of this repository. Users need none of it, and it may change with any version. ----

export { findImpliedNeeds, parseCapacity, renderAmount, renderAmounts } from './fleet/amounts.ts'
export { type AtMostOneSettings, isStopTimeoutKey, readAtMostOne, readAtMostOneFromText } from './fleet/at-most-one.ts'
export { findApplyOnlySettings } from './fleet/check-settings.ts'
export {
  checkFleetUnitName,
  fleetUnitTypes,
  hasFleetUnitType,
  parseFleetName,
  withDefaultServiceSuffix,
} from './fleet/fleet-name.ts'
export {
  checkFleetOptions,
  type FleetRequirements,
  rawXFleetValues,
  unrecognizedFleetKeyMessage,
  unrecognizedFleetKeys,
} from './fleet/fleet-options.ts'
export { expandFleetSpecifiers } from './fleet/fleet-specifiers.ts'
export { matchGlob } from './fleet/go-glob.ts'
export { listedUnits } from './fleet/listed-units.ts'
export { findLocalData, type LocalData } from './fleet/local-data.ts'
export { findPublishedPorts } from './fleet/published-ports.ts'
export { readOptions, readOptionsOrEmpty, type UnitParserDialect } from './fleet/read-options.ts'
export { checkStandaloneUnit, checkUnitName, checkUnitSize, renderUnitProblem } from './fleet/read-unit.ts'
export { checkRequirements, readRequirements } from './fleet/requirements.ts'
export {
  classifyUnitChange,
  type FleetSettings,
  fileSetsDirectory,
  filesPlaceholder,
  fleetSettingKeys,
  type HealthCheck,
  hashProcessOptions,
  type MaxUnavailable,
  portVariable,
  readFleetSettings,
  type SecretReference,
  secretSetsDirectory,
  secretsPlaceholder,
  type UnitPort,
  type UnitTextChange,
} from './fleet/settings.ts'
export { findStartAfterCycles } from './fleet/start-order.ts'
export { triggeredUnitName } from './fleet/triggered-unit.ts'
export { hashOptions, hashRenderedUnit, shortHash } from './fleet/unit-hash.ts'
export { installOptions, unitsListedInInstallKey } from './install/install-section.ts'
export type { OmittedFindings } from './lint/collector.ts'
export { describeOmittedFindings } from './lint/omission-text.ts'
export {
  escapeBusLabel,
  goEscapeName,
  goEscapePath,
  goUnescapeName,
  goUnescapePath,
  pathEscapeProblem,
} from './names/escape.ts'
export { expandSpecifiers } from './names/specifiers.ts'
export { isLoadableName, templateOf, unitNameParts, unitTypes } from './names/unit-name.ts'
export { byteLength, decodeBytes } from './syntax/byte-text.ts'
export { type KnownOption, knownOption, knownOptions } from './syntax/known-options.ts'
export { splitWords } from './syntax/words.ts'
export { findDropIns } from './systemd/drop-ins.ts'
export type { UnitCondition, UnitEnvironmentFile } from './systemd/evaluate-unit.ts'
export { indexUnitFiles } from './systemd/find-unit.ts'
export { readSections, type SystemdAssignment } from './systemd/read-systemd.ts'
export { selectDropIns } from './systemd/select-drop-ins.ts'
export { systemSearchPath, type UnitSearchPath } from './systemd/unit-search-path.ts'
export { type CalendarField, type CalendarSpec, parseCalendar } from './values/calendar.ts'
export { type ContainerRunCommand, containerRunOptionValue, findContainerRunCommands } from './values/container-run.ts'
export {
  type Environment,
  expandCommandArguments,
  mergeEnvironments,
  parseEnvAssignments,
  parseEnvironmentFile,
} from './values/exec-environment.ts'
export { parseExecLine } from './values/exec-line.ts'
export { logLevels } from './values/read-choice-value.ts'
export {
  exitStatuses,
  parseBoolean,
  parseMode,
  parseNanoseconds,
  parsePermyriad,
  parseSignal,
  parseSize,
  parseTimeSpan,
  parseUnsigned,
  signalNames,
} from './values/scalars.ts'
export type { ExecCommand } from './values/value-parser.ts'
