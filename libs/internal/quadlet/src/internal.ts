/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { kubeVolumeLines, localPathsOf, placeOf } from './cluster-units.ts'
export { asPeer, checkColocation, colocationLines, findStickyUnits, stickyLines } from './colocation.ts'
export {
  applicationKey,
  checkRecreation,
  findResourceUsers,
} from './existing-units.ts'
export { fileWriterWarnings, renderSeedScript } from './files-unit.ts'
export {
  createdResourceName,
  createsResource,
  type FolderUnit,
  hasFleetKey,
  isResourceUnit,
  unitsNamedBy,
} from './folder-unit.ts'
export { impliedSettingLines, needsApply } from './implied-settings.ts'
export { findLoadOnlyUnits } from './load-only.ts'
export { isError } from './problem.ts'
export { isHostVariable } from './secrets.ts'
export { holdsPrivateKey, shippedOwner } from './shipping-rules.ts'
export { checkGeneratedUnits, createSourceLineFinder, type SourceLineFinder } from './source-lines.ts'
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
} from './unit-sources.ts'
