/** Applies `sourceAddress` of a client's TLS options to one connection. */
import { networkInterfaces } from 'node:os'
import { ipAddressScope, tryOrUndefined } from '@cluster/prelude'
import type { ClientTls } from './tls.ts'

/** The `localAddress` option for a connection to `host`. It is empty if the kernel must choose. */
export function sourceOptions(
  { sourceAddress }: ClientTls,
  host: string,
  listInterfaces: () => NodeJS.Dict<readonly { readonly address: string }[]> = networkInterfaces,
): { readonly localAddress?: string } {
  if (sourceAddress === undefined || [sourceAddress, host].some((one) => ipAddressScope(one) !== 'network')) return {}
  if (sourceAddress.includes(':') !== host.includes(':')) return {}
  // A machine that has lost its address must still be able to report that.
  const own = Object.values(tryOrUndefined(listInterfaces) ?? {}).flat()
  return own.some((one) => one?.address === sourceAddress) ? { localAddress: sourceAddress } : {}
}
