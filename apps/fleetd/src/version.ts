import { programVersion } from '@cluster/prelude'

/** A release sets it, together with the one in package.json. */
const sourceVersion = '0.1.0'

/** The version of fleetd. It is published in the machine's record, and reported by `--version` and the API. */
export const version = programVersion(sourceVersion)
