/** The members of a cluster as SRV records of a domain, one record each. Rules: docs/rules/etcd-v2.md §5.5. */
import { lookup, resolveSrv } from 'node:dns/promises'
import { systemErrorCode, urlHostname } from '@cluster/http'
import { KvServerError } from '../errors.ts'

/** DNS lookups. Both functions reject if they find no record. */
export type DnsResolver = {
  readonly services: (name: string) => Promise<readonly { readonly name: string; readonly port: number }[]>
  readonly addresses: (host: string) => Promise<readonly { readonly address: string }[]>
}

export const systemDns: DnsResolver = {
  services: (name) => resolveSrv(name),
  addresses: (host) => lookup(host, { all: true }),
}

const services = { https: '_etcd-server-ssl._tcp', http: '_etcd-server._tcp' }

/**
 * Returns the peer URL of each member. The URLs are sorted, because DNS answers in varying order and all founding
 * members need the same list.
 *
 * @throws KvServerError `kv-server/discovery-failed`
 */
export async function discoverBySrv(domain: string, dns: DnsResolver): Promise<readonly string[]> {
  const urls = new Set<string>()
  const failures: string[] = []
  for (const [scheme, service] of Object.entries(services)) {
    try {
      for (const { name, port } of await dns.services(`${service}.${domain}`)) {
        // The target "." says that there is no such service.
        const url = `${scheme}://${name.toLowerCase().replace(/\.$/, '')}:${port}`
        if (URL.canParse(url)) urls.add(url)
      }
    } catch (error) {
      failures.push(`; ${service}: ${systemErrorCode(error)}`)
    }
  }
  if (urls.size > 0) return [...urls].sort()
  throw new KvServerError('kv-server/discovery-failed', `${domain} has no SRV records of members${failures.join('')}`, {
    hint: `add one record ${services.http}.${domain} for each member, with its peer port`,
  })
}

/**
 * Finds this member among the discovered `urls`, by comparing scheme, address and port with its peer URLs.
 *
 * @throws KvServerError `kv-server/discovery-failed`
 */
export async function findOwnSrvPeerUrl(
  urls: readonly string[],
  { name, peerUrls }: { readonly name: string; readonly peerUrls: readonly string[] },
  dns: DnsResolver,
): Promise<string> {
  const placesOf = async (url: string): Promise<readonly string[]> => {
    const { protocol, port } = new URL(url)
    // A failed lookup is ignored, because another member's name may not resolve yet.
    const found = await dns.addresses(urlHostname(url)).catch(() => [])
    return [urlHostname(url), ...found.map(({ address }) => address)].map((host) => `${protocol} ${host} ${port}`)
  }
  const here = (await Promise.all(peerUrls.map(placesOf))).flat()
  const places = await Promise.all(urls.map(placesOf))
  const [own, another] = urls.filter((_, at) => places[at]?.some((place) => here.includes(place)))
  if (own !== undefined && another === undefined) return own
  const message =
    own === undefined
      ? `cannot find local etcd member "${name}" in SRV records`
      : `member "${name}" has more than one SRV record`
  throw new KvServerError('kv-server/discovery-failed', message, {
    hint: `exactly one of them (${urls.join(', ')}) must lead to --initial-advertise-peer-urls (${peerUrls.join(', ')})`,
  })
}
