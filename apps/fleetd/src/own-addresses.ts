/** The IP addresses of this machine, and whether it has lost the one in its certificate. */
import { networkInterfaces } from 'node:os'
import type { CheckpointStorage } from '@cluster/fleet'

/** The addresses of all interfaces that are up. */
export const ownAddresses = (): readonly string[] =>
  Object.values(networkInterfaces()).flatMap((all) => (all ?? []).map(({ address }) => address))

/**
 * Whether this machine has had the address, and no longer has it. An agent behind NAT never has the address in its
 * certificate, so `seen` records an address once the machine has it. Never rejects.
 */
export async function hasLostAddress(
  address: string,
  seen: Pick<CheckpointStorage, 'read' | 'write'>,
  listAddresses = ownAddresses,
): Promise<boolean> {
  try {
    const hasHadIt = (await seen.read()) === address
    if (!listAddresses().includes(address)) return hasHadIt
    if (!hasHadIt) await seen.write(address)
  } catch {
    // A full disk must not hold up the machine's report. The next call tries again.
  }
  return false
}
