/**
 * Podman's Quadlet files (`.container`, `.pod`, `.volume` …) as systemd services, without podman.
 *
 * `translateQuadlet(files)` returns the services of a directory and the problems of its files.
 * `translateQuadletSet` and `buildClusterUnits` turn them into cluster units that stay on one machine.
 * @packageDocumentation
 */
export {
  buildClusterUnits,
  type QuadletFileSet,
  type QuadletUnit,
  type TranslatedQuadletSet,
  translateQuadletSet,
} from './cluster-units.ts'
export {
  type ClusterUnits,
  findSharedUnits,
  sourceDirectoryOfUnit,
  unitsFromSourceDirectory,
} from './existing-units.ts'
export { fileWriterWarnings, type LocalFile } from './files-unit.ts'
export type { QuadletErrorKind, QuadletProblem, QuadletWarningKind } from './problem.ts'
export type { TranslateOptions } from './quadlet.ts'
export {
  isQuadletFile,
  type QuadletFile,
  type QuadletService,
  type TranslationResult,
  translateQuadlet,
} from './translate.ts'

// ---- The rules for a directory that `@cluster/rollout` shares. They may change with any version. ----

export { kubeVolumeLines, localPathsOf, placeOf, toFolderUnit } from './cluster-units.ts'
export { asPeer, checkColocation, colocationLines, findStickyUnits, stickyLines } from './colocation.ts'
export { applicationKey, checkRecreation, findResourceUsers } from './existing-units.ts'
export { renderSeedScript } from './files-unit.ts'
export {
  createsResource,
  type FolderUnit,
  isOneshot,
  isResourceUnit,
  unitsNamedBy,
  valuesOfKey,
} from './folder-unit.ts'
export { impliedSettingLines, needsApply } from './implied-settings.ts'
export { describeManualUnit, findLoadOnlyUnits } from './load-only.ts'
export { holdsPrivateKey, shippedOwner } from './shipping-rules.ts'
export { checkGeneratedUnits, createSourceLineFinder, type SourceLineFinder } from './source-lines.ts'
export {
  directoryOf,
  fileNameOf,
  findIgnoredUnitFiles,
  findSourceLine,
  isDropInPath,
  isSkippedName,
  isUnitSourcePath,
  selectUnitSources,
  systemdDropInsOf,
} from './unit-sources.ts'
