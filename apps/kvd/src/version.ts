import { etcdVersion } from '@cluster/kv-server/internal'
import { programVersion } from '@cluster/prelude'

/** A release sets it, together with the one in package.json. */
const sourceVersion = '0.1.0'

/** kvd's own release version, shown by `--version`. */
export const kvdVersion = programVersion(sourceVersion)

/** The output of `--version`. Scripts parse its first line. */
export const versionText = (runtime: Pick<NodeJS.Process, 'version' | 'platform' | 'arch'>): string =>
  `etcd Version: ${etcdVersion}\nkvd Version: ${kvdVersion}\nNode Version: ${runtime.version}\nNode OS/Arch: ${runtime.platform}/${runtime.arch}\n`
