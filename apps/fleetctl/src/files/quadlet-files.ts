/** A separate module that is imported lazily, so that only commands with directories or Quadlet files load the translator. */
export { expandQuadletArguments, readApplication, readFileWriterWarnings } from '@cluster/fleet-ops/internal'
