/** The release of this program. */
export const version = '0.1.0'

/** The output of `--version`. */
export const versionText = (runtime: Pick<NodeJS.Process, 'version' | 'platform' | 'arch'>): string =>
  `flanneld ${version}\none network with flannel v0.5 to v0.17 (etcd v2 API)\nNode ${runtime.version} ${runtime.platform}/${runtime.arch}\n`
