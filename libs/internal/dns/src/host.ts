/** How a machine reaches its name server: the files involved, and the server's status. No I/O, so it runs anywhere. */
import { clusterDomain, nameServerAddress } from './zone.ts'

export const resolvConfPath = '/etc/resolv.conf'

/** The machine's former resolv.conf, a file or a symbolic link. It exists while resolv.conf names our server. */
export const upstreamConfPath = '/etc/resolv.conf.upstream'

/** Lists the servers that systemd-resolved asks. */
export const resolvedUplinkConfPath = '/run/systemd/resolve/resolv.conf'

/** The name server follows a change of these files within this time. */
export const upstreamsCacheMs = 100

/** The name server's own name. It resolves without a zone, so it tests a machine's set-up. */
export const nameServerName = `fleet-dns.${clusterDomain}`

/**
 * Whether a machine's programs reach the name server. Only a lookup tells: the way may lead through resolv.conf,
 * systemd-resolved's stub, nss-resolve or a local forwarder such as dnsmasq.
 *
 * @param addressesOf resolves a name with the C library; empty if that fails
 */
export const resolvesClusterNames = async (
  addressesOf: (name: string) => Promise<readonly string[]>,
): Promise<boolean> => (await addressesOf(nameServerName)).includes(nameServerAddress)

/** A TXT query for this name tests the upstream servers, and gives a `NameServerStatus` as JSON. */
export const statusName = `_status.${clusterDomain}`

/** An IP address and a port. */
export type Endpoint = { readonly address: string; readonly port: number }

/** `loop`: the server sends our queries back to us, and is not used. `silent`: it did not answer. */
export type UpstreamStatus = { readonly address: string; readonly state: 'good' | 'silent' | 'loop' }

export type NameServerStatus = {
  /** The number of names in the zone; absent if no zone has been read. */
  readonly names?: number | undefined
  /** Why the zone file, as it is now, is not used. */
  readonly zoneProblem?: string | undefined
  readonly upstreams: readonly UpstreamStatus[]
}

/** The addresses in the `nameserver` lines of a resolv.conf, without repeats. */
export const parseNameServers = (text: string): readonly string[] => [
  ...new Set(Array.from(text.matchAll(/^nameserver[ \t]+([^\s#;]+)/gm), ([, address = '']) => address)),
]

/** Whether systemd-resolved listens on this address. */
export const isResolvedStub = (address: string): boolean => address === '127.0.0.53' || address === '127.0.0.54'

/**
 * The servers to which other names are forwarded. These never include our own address, nor systemd-resolved if it may
 * ask us: it takes servers from a resolv.conf that it has not written.
 *
 * @param read gives the text of a file, or undefined if there is none
 */
export function chooseUpstreams(read: (path: string) => string | undefined): readonly string[] {
  const current = parseNameServers(read(resolvConfPath) ?? '')
  const uplinks = parseNameServers(read(resolvedUplinkConfPath) ?? '')
  const isSwitched = current.includes(nameServerAddress)
  const former = isSwitched ? [...current, ...parseNameServers(read(upstreamConfPath) ?? '')] : current
  const mayLoop = isSwitched || uplinks.includes(nameServerAddress)
  const servers = former.flatMap((address) => (mayLoop && isResolvedStub(address) ? uplinks : [address]))
  return [...new Set(servers)].filter((address) => address !== nameServerAddress)
}
