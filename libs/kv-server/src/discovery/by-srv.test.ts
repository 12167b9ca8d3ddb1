import { expect, it } from 'vitest'
import { type DnsResolver, discoverBySrv, findOwnSrvPeerUrl } from './by-srv.ts'

const notFound = () => Promise.reject(Object.assign(new Error('no such name'), { code: 'ENOTFOUND' }))
const records: Record<string, Awaited<ReturnType<DnsResolver['services']>>> = {
  '_etcd-server._tcp.example': [
    { name: 'B.example.', port: 2380 },
    { name: 'a.example', port: 2380 },
  ],
  '_etcd-server-ssl._tcp.secure': [{ name: 'a.example', port: 2380 }],
  '_etcd-server._tcp.secure': [{ name: '', port: 0 }],
}
const dns: DnsResolver = {
  services: async (name) => records[name] ?? notFound(),
  addresses: async (host) => (host === 'a.example' ? [{ address: '10.0.0.1' }] : notFound()),
}
const urls = ['http://a.example:2380', 'http://b.example:2380']
const own = (...peerUrls: string[]) => findOwnSrvPeerUrl(urls, { name: 'n', peerUrls }, dns)

it('gives all members the same list, also with a name that has no address yet', async () => {
  expect(await discoverBySrv('example', dns)).toEqual(urls)
  expect(await discoverBySrv('secure', dns)).toEqual(['https://a.example:2380'])
})

it('says why a domain gives no members', () =>
  expect(discoverBySrv('other', dns)).rejects.toThrow('_etcd-server._tcp: ENOTFOUND'))

it('finds the own record by address or by name', async () =>
  expect([await own('http://10.0.0.1:2380'), await own('http://b.example:2380')]).toEqual(urls))

it.each(['http://10.0.0.1:7001', 'https://10.0.0.1:2380', 'http://10.0.0.9:2380'])('%s has no record', (url) =>
  expect(own(url)).rejects.toThrow('cannot find local etcd member "n" in SRV records'),
)

it('refuses two records of one member: the others would count it twice', () =>
  expect(own(...urls)).rejects.toThrow('more than one SRV record'))
