import { toRevision } from '@cluster/kv/internal'
import { emptyNetworkState } from '@cluster/net-state'
import { parseNetworkConfig } from '@cluster/subnet'
import { parseNet4 } from '@cluster/subnet/internal'
import { beforeEach, expect, it } from 'vitest'
import { createBackend } from '../backends/create-backend.ts'
import { createLeaseCache } from '../leases/lease-cache.ts'
import { extractLocalTopology, findNetworkOverlap, type LeaseCheckContext } from './evaluate-lease.ts'
import { createPeerCache, type PeerCache } from './peer-cache.ts'

const subnets = '/net/subnets'
const network = parseNet4('10.5.0.0/16')
const own = parseNet4('10.5.1.0/24')
const config = parseNetworkConfig('{"Network":"10.5.0.0/16","Backend":{"Type":"host-gw"}}')
if (network === undefined || own === undefined || !config.ok) throw new Error('the test is wrong')
const backend = createBackend(config.value.config)
const external = { device: 'eth0', mtu: 1500, interfaceAddress: '10.78.0.1', publicIp: '10.78.0.1' }
const local: LeaseCheckContext = { backend, network, own, external, ownKey: '10.5.1.0-24', devices: new Set() }

/** The machine's own link: whoever is on it can be reached by host-gw. */
const onLink = { ...emptyNetworkState, routes: [{ destination: '10.78.0.0/24', device: 'eth0', protocol: 'kernel' }] }

let told: string[]
let book: PeerCache

beforeEach(() => {
  told = []
  book = createPeerCache(
    { network, backend },
    {
      peers: ({ usable, known }) => told.push(`${usable} of ${known}`),
      peerRefused: (cause, { subnet }) => told.push(`${subnet} refused: ${cause}`),
      peerIgnored: (cause, { subnet }) => told.push(`${subnet} ignored: ${cause}`),
    },
  )
  book.look(extractLocalTopology(onLink, local, []))
})

let revision = 0
const read = (leases: Readonly<Record<string, string>>): void => {
  const store = createLeaseCache(subnets)
  const entries = Object.entries(leases).map(([name, publicIp]) => {
    const [key, value] = [`${subnets}/${name}`, `{"PublicIP":"${publicIp}","BackendType":"host-gw"}`]
    revision += 1
    return [key, { key, value, revision: toRevision(revision) }] as const
  })
  store.read(new Map(entries), 0, false)
  book.read(store.leases, local)
}

it('logs each rejection once, and returns the same list of peers while nothing changes', () => {
  read({ '10.5.2.0-24': '10.78.0.2', '10.5.3.0-24': '10.78.0.1' })
  const peers = book.peers()
  read({ '10.5.2.0-24': '10.78.0.2', '10.5.3.0-24': '10.78.0.1' })
  expect(peers.map(({ subnet }) => subnet)).toEqual(['10.5.2.0/24'])
  expect(book.peers()).toBe(peers)
  expect(told).toEqual(['10.5.3.0/24 refused: own-address', '1 of 2'])
})

it('names the part of the kernel that changes concern', () => {
  read({ '10.5.2.0-24': '10.78.0.2' })
  expect(book.takeScope()).toBeUndefined()
  read({ '10.5.2.0-24': '10.78.0.2', '10.5.4.0-24': '10.78.0.4' })
  expect([...(book.takeScope()?.destinations ?? [])]).toEqual(['10.5.4.0/24'])
  read({ '10.5.4.0-24': '10.78.0.4' })
  expect([...(book.takeScope()?.destinations ?? [])]).toEqual(['10.5.2.0/24'])
})

it('evaluates all leases again after a route change, but not after an unchanged observation', () => {
  read({ '10.5.2.0-24': '10.78.0.2' })
  book.takeScope()
  book.look(extractLocalTopology(onLink, local, []))
  expect(book.takeScope()).toBeDefined()
  const route = { destination: '10.5.2.0/24', device: 'br0', protocol: 'kernel' }
  book.look(extractLocalTopology({ ...onLink, routes: [...onLink.routes, route] }, local, []))
  read({ '10.5.2.0-24': '10.78.0.2' })
  expect(book.takeScope()).toBeUndefined()
  expect(book.peers()).toEqual([])
  expect(told.at(-2)).toBe('10.5.2.0/24 refused: over-route')
})

it.each([
  ['a part of', '10.5.2.128-25'],
  ['more than', '10.5.2.0-23'],
])('without hardware addresses, a newer lease for %s an older subnet is refused', (_, name) => {
  read({ '10.5.2.0-24': '10.78.0.2', [name]: '10.78.0.3' })
  expect(book.peers().map(({ publicIp }) => publicIp)).toEqual(['10.78.0.2'])
})

it('refuses a lease over any address of the store, and over any part of a local route', () => {
  const routes = ['10.5.5.0/24', '10.5.6.128/25'].map((destination) => ({
    destination,
    device: 'br0',
    protocol: 'kernel',
  }))
  const stores = ['fd00::1', '10.5.2.1', '10.5.3.200']
  book.look(extractLocalTopology({ ...onLink, routes: [...onLink.routes, ...routes] }, local, stores))
  read(Object.fromEntries([2, 3, 4, 5, 6].map((at) => [`10.5.${at}.0-24`, `10.78.0.${at}`])))
  expect(book.peers().map(({ subnet }) => subnet)).toEqual(['10.5.4.0/24'])
})

it('a route inside the network is an overlap on each kind of device that leads outside, and on no other', () => {
  const overlapsOn = (device: string) => (kind: string) => {
    const links = [{ name: device, kind, mtu: 1500, up: true }]
    const routes = [{ destination: '10.5.9.0/24', device, protocol: 'kernel' }]
    return findNetworkOverlap({ ...emptyNetworkState, links, routes }, local, []) !== undefined
  }
  const outward = ['', 'vlan', 'bond', 'team', 'macvlan', 'ipvlan']
  const kinds = [...outward, 'bridge', 'veth', 'dummy']
  expect([kinds.filter(overlapsOn('other0')), kinds.filter(overlapsOn(external.device))]).toEqual([outward, kinds])
})

it.each([{ interfaceAddress: '10.5.9.9' }, { publicIp: '10.5.9.9' }])(
  'the network may not hold the own address %j',
  (address) => {
    const inside = { ...local, external: { ...external, ...address } }
    expect(findNetworkOverlap(onLink, inside, [])?.message).toContain('holds the address 10.5.9.9')
  },
)
