/** The members of a cluster as SRV records of a domain, one record each. Rules: docs/rules/etcd-v2.md §5.5. */
import { lookup, resolveSrv } from 'node:dns/promises'
import { errnoOf, hostOf } from '@cluster/http'
import { KvServerError } from '../errors.ts'

/** Both reject when they find nothing. */
export type Dns = {
  readonly services: (name: string) => Promise<readonly { readonly name: string; readonly port: number }[]>
  readonly addresses: (host: string) => Promise<readonly { readonly address: string }[]>
}

export const systemDns: Dns = { services: (name) => resolveSrv(name), addresses: (host) => lookup(host, { all: true }) }

const services = { https: '_etcd-server-ssl._tcp', http: '_etcd-server._tcp' }

/**
 * The peer URL of each member. They are sorted: DNS gives each client another order, and founders need the same.
 *
 * @throws KvServerError `kv-server/discovery-failed`
 */
export async function discoverBySrv(domain: string, dns: Dns): Promise<readonly string[]> {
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
      failures.push(`; ${service}: ${errnoOf(error)}`)
    }
  }
  if (urls.size > 0) return [...urls].sort()
  throw new KvServerError('kv-server/discovery-failed', `${domain} has no SRV records of members${failures.join('')}`, {
    hint: `add one record ${services.http}.${domain} for each member, with its peer port`,
  })
}

/**
 * The one of `urls` that has the scheme, address and port of one of the member's peer URLs.
 *
 * @throws KvServerError `kv-server/discovery-failed`
 */
export async function ownSrvUrl(
  urls: readonly string[],
  { name, peerUrls }: { readonly name: string; readonly peerUrls: readonly string[] },
  dns: Dns,
): Promise<string> {
  const placesOf = async (url: string): Promise<readonly string[]> => {
    const { protocol, port } = new URL(url)
    // The name of another member may get its address later.
    const found = await dns.addresses(hostOf(url)).catch(() => [])
    return [hostOf(url), ...found.map(({ address }) => address)].map((host) => `${protocol} ${host} ${port}`)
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
