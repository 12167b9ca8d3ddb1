/** Runs the peer path check in the first overlay network that has a lease for the peer; else throws the last error. */

import type { PeerCheckReport } from '@cluster/flannel'
import { assert, isClusterError } from '@cluster/prelude'
export async function checkPeerInAnyNetwork<Network>(
  [network, ...others]: readonly Network[],
  check: (network: Network) => Promise<PeerCheckReport>,
): Promise<PeerCheckReport> {
  assert(network !== undefined, 'flanneld has at least one network')
  return check(network).catch((error: unknown) => {
    if (others.length === 0 || !isClusterError(error, 'flannel/unknown-peer')) throw error
    return checkPeerInAnyNetwork(others, check)
  })
}
