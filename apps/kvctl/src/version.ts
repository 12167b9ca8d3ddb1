import { programVersion } from '@cluster/prelude'

/** A release sets it, together with the one in package.json. */
const sourceVersion = '0.1.0'

/** This program's version. */
export const version = programVersion(sourceVersion)

/** The version that the program reports as `etcdctl`: the release whose behaviour it imitates. */
export const etcdctlVersion = '2.3.8'

/** The release whose v3 commands the program follows. */
export const etcdctlV3Version = '3.5.16'
