/** The etcd keys of an overlay network, the same as upstream flannel's: docs/rules/flannel.md §1. */
import type { Key } from '@cluster/kv'
import { checkPrefix } from '@cluster/kv/internal'
import { type Subnet, subnetKey } from '../lease.ts'

export type Keyspace = {
  /** The prefix that holds all keys of the network. */
  readonly root: Key
  readonly config: Key
  /** The prefix of the leases. */
  readonly subnets: Key
  readonly lease: (subnet: Subnet) => Key
}

/**
 * The keys of a network. Trailing and doubled slashes are ignored, as in the original flannel.
 * @param name the network's name in multi-network mode
 * @throws KvError `kv/invalid-key` for a prefix or name that cannot be part of a key
 */
export function createKeyspace(prefix: Key, name?: string): Keyspace {
  const parts = [...prefix.split('/'), ...(name === undefined ? [] : [name])].filter((part) => part !== '')
  const root = `/${parts.join('/')}`
  checkPrefix(root)
  const below = root === '/' ? '' : root
  const subnets = `${below}/subnets`
  return { root, config: `${below}/config`, subnets, lease: (subnet) => `${subnets}/${subnetKey(subnet)}` }
}

/** How to read a network that is too large as a whole. A lease that is left out only keeps its subnet from being used. */
export const networkRangeOptions = { omitValuesAboveBytes: 4096 } as const
