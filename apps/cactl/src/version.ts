import { programVersion } from '@cluster/prelude'

/** A release sets it, together with the one in package.json. */
const sourceVersion = '0.1.0'

/** The version of cactl. */
export const version = programVersion(sourceVersion)
