/** Whether this machine has lost the address in its certificate. */
import { ownAddresses } from '@cluster/daemon/system'
import type { CheckpointStorage } from '@cluster/fleet'

/**
 * Returns a function that tells whether this machine has had an address, and no longer has it. An agent behind NAT never
 * has the address in its certificate, so `seen` records an address once the machine has it. The function never rejects.
 */
export function createLostAddressCheck(
  seen: Pick<CheckpointStorage, 'read' | 'write'>,
  listAddresses = ownAddresses,
): (address: string) => Promise<boolean> {
  /** It is not read again while the machine has it: a read can write the file's access time to the disk. */
  let recorded: string | undefined
  return async (address) => {
    try {
      if (!listAddresses().includes(address)) return (await seen.read()) === address
      if (recorded !== address && (await seen.read()) !== address) await seen.write(address)
      recorded = address
    } catch {
      // A full disk must not hold up the machine's report. The next call tries again.
    }
    return false
  }
}
