/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { findImpliedNeeds, parseCapacity, renderAmount, renderAmounts } from './fleet/amounts.ts'
export { type AtMostOneSettings, isStopTimeoutKey, readAtMostOne, readAtMostOneFromText } from './fleet/at-most-one.ts'
export { readBackupSettings } from './fleet/backup-settings.ts'
export { checkRequirements } from './fleet/check-requirements.ts'
export { findApplyOnlySettings } from './fleet/check-settings.ts'
export { checkStandaloneUnit } from './fleet/check-unit.ts'
export { containerNameAsPort, findNamedContainers } from './fleet/container-names.ts'
export {
  type DataPlace,
  dataKey,
  dataName,
  findKeysFollowedByRoot,
  findSharedInstanceData,
  unnamedDataName,
} from './fleet/data-places.ts'
export { type DataPolicy, dataPolicyOf } from './fleet/data-policy.ts'
export { describeUnit, mayBeSkipped, runsToCompletion, type UnitContainer } from './fleet/describe-unit.ts'
export { normalizeDomain, parseDomain, type UnitDomain } from './fleet/domain.ts'
export {
  isFailureBeforeProgram,
  isMachineLacking,
  type UnitFailureKind,
  unitFailureKinds,
} from './fleet/failure-kinds.ts'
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
  fleetKeys,
  rawXFleetValues,
  unrecognizedFleetKeyMessage,
  unrecognizedFleetKeys,
} from './fleet/fleet-options.ts'
export { expandFleetSpecifiers } from './fleet/fleet-specifiers.ts'
export { matchGlob } from './fleet/go-glob.ts'
export {
  findHostPaths,
  findMentionedDataKeys,
  isHostPathCommand,
  renderHostPathCommand,
} from './fleet/host-paths.ts'
export { installOptions, unitsListedInInstallKey } from './fleet/install-section.ts'
export { listedUnits } from './fleet/listed-units.ts'
export { canHoldData, composeDataWord, type LocalData } from './fleet/local-data.ts'
export { isLocalFileSystemUnit } from './fleet/local-file-system.ts'
export { readOptions, readOptionsOrEmpty, type UnitParserDialect } from './fleet/read-options.ts'
export {
  checkUnitName,
  checkUnitSize,
  type ParsedFleetUnit,
  readUnit,
  renderUnitProblem,
  type UnitFileText,
} from './fleet/read-unit.ts'
export {
  findNeededLogins,
  isLoginSecret,
  loginAssignmentOf,
  loginDirectorySuffix,
  loginSecretOf,
  qualifyImage,
  registryOfImage,
  registryOfLogin,
} from './fleet/registry-logins.ts'
export { findPossibleMounts, findRequiredMounts } from './fleet/required-mounts.ts'
export { readRequirements } from './fleet/requirements.ts'
export { buildTagsOf, findRunsOfBuild, replaceRunImage, withBuildTag, withRunTag } from './fleet/run-images.ts'
export {
  findEnvironmentFiles,
  findFilesWriter,
  findMainCommands,
  findPrograms,
  hasContainerEnvFile,
  hashServiceSection,
  loadsCredential,
  namesHostIn,
  prependCommands,
  renderProgram,
  usesSource,
} from './fleet/service-lines.ts'
export {
  automaticPortRange,
  classifyUnitChange,
  type FleetSettings,
  fileSetsDirectory,
  filesPlaceholder,
  fleetSettingKeys,
  type HealthCheck,
  hashProcessOptions,
  type InstanceLimit,
  isInAutomaticPortRange,
  portVariable,
  readFleetSettings,
  type SecretReference,
  secretSetsDirectory,
  secretsPlaceholder,
  type UnitPort,
  type UnitTextChange,
} from './fleet/settings.ts'
export {
  imageLoadCommand,
  imageLoaderName,
  imageRemovalCommand,
  readsOciDirectories,
  shippedImageDirectory,
  shippedImageName,
} from './fleet/shipped-images.ts'
export { findStartAfterCycles } from './fleet/start-order.ts'
export { connectionTemplateName, triggeredUnitName } from './fleet/triggered-unit.ts'
export { hashOptions, hashRenderedUnit, shortHash } from './fleet/unit-hash.ts'
export {
  type CatalogueEntry,
  type LintId,
  type LintSeverity,
  lintCatalogue,
  quadletCatalogue,
} from './lint/catalogue.ts'
export type { OmittedFindings } from './lint/collector.ts'
export { fixUnits } from './lint/lint.ts'
export { describeOmittedFindings } from './lint/omission-text.ts'
export { isPlainSecret } from './lint/value-rules.ts'
export {
  escapeBusLabel,
  goEscapeName,
  goEscapePath,
  goUnescapeName,
  goUnescapePath,
  pathEscapeProblem,
  tryEscapePath,
  tryUnescapeName,
  tryUnescapePath,
} from './names/escape.ts'
export {
  createSpecifierExpander,
  escapeSpecifiers,
  placeholderSpecifierContext,
  type SpecifierContext,
} from './names/specifiers.ts'
export {
  isLoadableName,
  mangleUnitName,
  templateOf,
  tryInstantiate,
  type UnitName,
  unitNameParts,
  unitTypes,
} from './names/unit-name.ts'
export { findBaseImages, isBuiltFrom } from './quadlet/base-images.ts'
export { findBuildPaths } from './quadlet/build-paths.ts'
export {
  buildClusterUnits,
  kubeVolumeLines,
  localPathsOf,
  placeOf,
  type QuadletFileSet,
  type QuadletUnit,
  type TranslatedQuadletSet,
  translateQuadletSet,
} from './quadlet/cluster-units.ts'
export { asPeer, checkColocation, colocationLines, findStickyUnits, stickyLines } from './quadlet/colocation.ts'
export { findNamedExceptions, type IgnoreVerdict, parseDockerignore } from './quadlet/dockerignore.ts'
export type { ClusterUnits } from './quadlet/existing-units.ts'
export { applicationKey, checkRecreation, findResourceUsers } from './quadlet/existing-units.ts'
export type { LocalFile } from './quadlet/files-unit.ts'
export { fileWriterWarnings, parseFileRecord, recordsDirectoryOf, renderSeedScript } from './quadlet/files-unit.ts'
export {
  createdResourceName,
  type FolderUnit,
  hasFleetKey,
  isResourceUnit,
  unitsNamedBy,
} from './quadlet/folder-unit.ts'
export type { IgnoreFile } from './quadlet/gitignore.ts'
export { impliedSettingLines, needsApply } from './quadlet/implied-settings.ts'
export { isInstalledPackageFile } from './quadlet/installed-packages.ts'
export { findLoadOnlyUnits } from './quadlet/load-only.ts'
export {
  createPrivacyRule,
  describeUnnamed,
  isToolDirectory,
  isToolFile,
  type PrivacyRule,
} from './quadlet/private-paths.ts'
export { isError, type QuadletErrorKind, type QuadletWarningKind } from './quadlet/problem.ts'
export { isHostVariable } from './quadlet/secrets.ts'
export { holdsPrivateKey, shippedOwner } from './quadlet/shipping-rules.ts'
export { checkGeneratedUnits, createSourceLineFinder, type SourceLineFinder } from './quadlet/source-lines.ts'
export { isQuadletFile } from './quadlet/translate.ts'
export {
  directoryOf,
  dropInsOf,
  fileNameOf,
  findIgnoredUnitFiles,
  findSourceLine,
  isDropInPath,
  isSkippedName,
  isUnitSourcePath,
  selectUnitSources,
} from './quadlet/unit-sources.ts'
export { byteLength, decodeBytes, encodeText } from './syntax/byte-text.ts'
export { type KnownOption, knownOption, knownOptions } from './syntax/known-options.ts'
export { renderOptions, type UnitOption } from './syntax/unit-option.ts'
export { quoteWord, relaxedEscapeWordSyntax, splitWords, wordsUntilError } from './syntax/words.ts'
export { findDropIns } from './systemd/drop-ins.ts'
export type { UnitCondition, UnitEnvironmentFile } from './systemd/evaluate-unit.ts'
export { indexUnitFiles } from './systemd/find-unit.ts'
export { readSections, type SystemdAssignment } from './systemd/read-systemd.ts'
export { selectDropIns } from './systemd/select-drop-ins.ts'
export { systemSearchPath, type UnitSearchPath } from './systemd/unit-search-path.ts'
export { type CalendarField, type CalendarSpec, parseCalendar } from './values/calendar.ts'
export { checkLiteral, escapeExpansions } from './values/command-line.ts'
export {
  type ContainerRunCommand,
  containerRunOptionValue,
  countArgsBeforeImage,
  findContainerRunCommands,
  isContainerClient,
  mayRunContainers,
} from './values/container-run.ts'
export {
  type Environment,
  escapeVariables,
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
export { countSecretLauncherWords, renderSecretLauncher, withoutSecretLauncher } from './values/secret-launcher.ts'
