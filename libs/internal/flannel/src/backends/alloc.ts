/** alloc: only gives out subnets, and moves no packets. docs/rules/flannel.md §7.4 */
import { emptyNetworkState } from '@cluster/net-state'
import type { Backend } from './backend.ts'

/** The alloc backend. */
export function createAllocBackend(): Backend {
  return {
    type: 'alloc',
    leaseType: '',
    tunnel: undefined,
    mtu: (linkMtu) => linkMtu,
    read: () => ({ kind: 'unusable', cause: 'backend', reason: 'the alloc backend moves no packets' }),
    desired: () => emptyNetworkState,
  }
}
