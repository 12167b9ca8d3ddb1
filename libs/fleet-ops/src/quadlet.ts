/**
 * podman's Quadlet files as arguments of operations. A separate entry, because it loads the Quadlet translator.
 * @packageDocumentation
 */
export { isQuadletFile, quadletFindings } from './files/quadlet-findings.ts'
export { type QuadletArguments, type QuadletUse, unitsForQuadlet } from './files/quadlet-units.ts'
