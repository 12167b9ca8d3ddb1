/** Whether this machine has lost the address in its certificate. */
import { ownAddresses } from '@cluster/daemon'
import type { CheckpointStorage } from '@cluster/fleet'
import { ipAddressScope } from '@cluster/prelude'

/**
 * Whether this machine has had the address, and no longer has it. An agent behind NAT never has the address in its
 * certificate, so `seen` records an address once the machine has it. Never rejects.
 */
export async function hasLostAddress(
  address: string,
  seen: Pick<CheckpointStorage, 'read' | 'write'>,
  listAddresses = ownAddresses,
): Promise<boolean> {
  // A machine has all of 127.0.0.0/8, although its interface lists only one of them.
  if (ipAddressScope(address) === 'host') return false
  try {
    const hasHadIt = (await seen.read()) === address
    if (!listAddresses().includes(address)) return hasHadIt
    if (!hasHadIt) await seen.write(address)
  } catch {
    // A full disk must not hold up the machine's report. The next call tries again.
  }
  return false
}
