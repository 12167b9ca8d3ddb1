/** Chooses and validates this machine's address. It is written into certificates, so a mistake is costly. */

import { lookup } from 'node:dns/promises'
import { networkInterfaces } from 'node:os'
import { findPublicIp } from '@cluster/daemon/system'
import { nameServerAddress } from '@cluster/dns/internal/zone'
import { type FleetctlError, nothingChanged } from '../print/messages.ts'

/**
 * @param given an IP address or host name; by default, the source address of the default route
 * @throws FleetctlError if the address does not belong to this machine
 */
export async function chooseHostAddress(given: string | undefined): Promise<string> {
  const own = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? [])
  const outer = own.flatMap(({ internal, scopeid, address }) =>
    internal || scopeid || address === nameServerAddress ? [] : [address],
  )
  const refusal = (message: string): FleetctlError =>
    nothingChanged(message, `name one of its addresses: ${outer.join(', ') || '127.0.0.1'}`)
  const chosen = given || (await findPublicIp()) || (outer.length === 1 ? outer[0] : undefined)
  if (chosen === undefined) throw refusal('this machine has no default route that tells its address')
  const { address } = await lookup(chosen).catch(() => ({ address: '' }))
  // Debian gives a machine's own name the address 127.0.1.1, which no other machine reaches.
  if (address === '127.0.1.1' && chosen !== address) throw refusal(`"${chosen}" stands for ${address} here`)
  if (address.startsWith('127.') || own.some((one) => one.address === address.toLowerCase())) return chosen
  throw refusal(`"${chosen}" is not an address of this machine`)
}
