/** A bundle entry of its own, so that only commands with Quadlet arguments load the translator. */
export { type QuadletArguments, type QuadletUse, unitsForQuadlet } from '@cluster/fleet-ops/quadlet'
