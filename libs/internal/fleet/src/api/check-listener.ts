/**
 * A client of the API can run anything as root on every machine. So an API without authentication listens only on local
 * addresses, unless the operator overrides that.
 */
import { isLocalOnly, type ListenAddress, renderListenAddress } from '@cluster/http'
import { FleetError } from '../errors.ts'

/**
 * Refuses a listener that other machines can reach. A socket-activated listener is accepted as the operator's choice,
 * because only root can write its unit file.
 *
 * @throws FleetError `fleet/insecure-listener`
 */
export function assertLocalListener(address: ListenAddress): void {
  if (address.kind === 'fd' || isLocalOnly(address)) return
  throw new FleetError('fleet/insecure-listener', `${renderListenAddress(address)} can be reached from the network`, {
    hint: 'anyone who reaches it can run anything on every machine: listen on a unix socket or 127.0.0.1, or on https:// with api_certfile and api_keyfile, and for the store api_cafile; insecure_allow_network opens it to all',
  })
}
