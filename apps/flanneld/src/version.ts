import { programVersion } from '@cluster/prelude'

/** A release sets it, together with the one in package.json. */
const sourceVersion = '0.1.0'

/** The release of this program. */
export const version = programVersion(sourceVersion)

/** The output of `--version`. */
export const versionText = (runtime: Pick<NodeJS.Process, 'version' | 'platform' | 'arch'>): string =>
  `flanneld ${version}\none network with flannel v0.5 to v0.17 (etcd v2 API)\nNode ${runtime.version} ${runtime.platform}/${runtime.arch}\n`
