/** A bundle of its own, because the readers of etcd's files bring protobufjs. */
export { convertRestoredDirectory } from '@cluster/kv-server/internal'
