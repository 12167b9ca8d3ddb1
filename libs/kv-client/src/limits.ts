/** The maximum size of a response: enough to list a million small keys. */
export const responseSizeBytesMax = 256 * 1024 * 1024

/** What etcd's documentation advises when a member has exceeded `--quota-backend-bytes`. */
export const noSpaceRemedy =
  'etcd has used up its quota: compact and defragment it (etcdctl compact, defrag), then run ETCDCTL_API=3 etcdctl alarm disarm. Existing keys are kept'
