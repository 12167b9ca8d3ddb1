/**
 * Podman's Quadlet files (`.container`, `.pod`, `.volume` …) as systemd services, without podman.
 *
 * `translateQuadlet(files)` gives the services of a folder, and what is wrong with its files. `draftQuadlet` and
 * `finishQuadlet` make units of a cluster of them, which stay on one machine.
 * @packageDocumentation
 */
export {
  draftQuadlet,
  finishQuadlet,
  type QuadletDraft,
  type QuadletSet,
  type QuadletUnit,
} from './cluster-units.ts'
export type { LocalFile } from './files-unit.ts'
export { type ClusterUnits, folderOfUnit, unitsOfFolder } from './in-cluster.ts'
export type { QuadletErrorKind, QuadletProblem, QuadletWarning } from './problem.ts'
export {
  isQuadletFile,
  type QuadletFile,
  type QuadletService,
  type Translation,
  translateQuadlet,
} from './translate.ts'
export type { TranslateOptions } from './unit.ts'
