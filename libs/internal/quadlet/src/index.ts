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
export type { ClusterUnits } from './existing-units.ts'
export type { LocalFile } from './files-unit.ts'
export type { QuadletErrorKind, QuadletProblem, QuadletWarningKind } from './problem.ts'
export type { TranslateOptions } from './quadlet.ts'
export {
  isQuadletFile,
  type QuadletFile,
  type QuadletService,
  type TranslationResult,
  translateQuadlet,
} from './translate.ts'
