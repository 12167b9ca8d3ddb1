import { describe, expect, it } from 'vitest'
import type { ListenAddress } from './address.ts'
import { type AllowedHostsAndOrigins, createHostOriginCheck } from './browser-guard.ts'

const loopback: ListenAddress = { kind: 'tcp', host: '127.0.0.1', port: 2379 }
const network: ListenAddress = { kind: 'tcp', host: '0.0.0.0', port: 2379 }
const socket: ListenAddress = { kind: 'unix', path: '/run/fleet.sock' }

type Asked = { readonly host?: string; readonly origin?: string; readonly site?: string }

function statusOf(address: ListenAddress, asked: Asked, access: AllowedHostsAndOrigins = {}, isTls = false): number {
  const fields = new Map([
    ['host', asked.host],
    ['origin', asked.origin],
    ['sec-fetch-site', asked.site],
  ])
  return createHostOriginCheck(address, address, isTls, access)((name) => fields.get(name))?.status ?? 200
}

describe('a DNS rebinding attempt', () => {
  it.each([
    ['127.0.0.1:2379', 200],
    ['127.1', 200],
    ['2130706433:2379', 200],
    ['0x7f.0.0.1', 200],
    ['[::1]:2379', 200],
    ['10.0.0.5:2379', 200],
    ['localhost:2379', 200],
    ['LocalHost.', 200],
    ['kvd.localhost:2379', 200],
    ['', 200],
    ['evil.example', 403],
    ['evil.example:2379', 403],
    ['127.0.0.1.evil.example:2379', 403],
    ['localhost.evil.example', 403],
    ['notlocalhost', 403],
    ['evil', 403],
  ])('on loopback Host %j is answered with %i', (host, status) => expect(statusOf(loopback, { host })).toBe(status))

  it('is distinguished from the listener’s own names', () => {
    expect(statusOf(loopback, { host: 'Store.lab:2379' }, { hosts: ['store.lab'] })).toBe(200)
    expect(statusOf(loopback, { host: 'evil.example' }, { hosts: ['*'] })).toBe(200)
    const guard = createHostOriginCheck({ kind: 'tcp', host: 'core1', port: 0 }, loopback, false, {})
    expect(guard((name) => (name === 'host' ? 'core1:2379' : undefined))).toBeUndefined()
  })

  it('is refused on a forwarded unix socket, but placeholder host names are accepted', () => {
    expect(statusOf(socket, { host: 'domain-sock' })).toBe(200)
    expect(statusOf(socket, { host: 'evil.example:49153' })).toBe(403)
  })

  it('is accepted on a network listener unless hostsEverywhere is set', () => {
    expect(statusOf(network, { host: 'etcd.corp:2379' })).toBe(200)
    expect(statusOf(network, { host: 'etcd.corp:2379' }, { hosts: ['n1'], hostsEverywhere: true })).toBe(403)
    expect(statusOf(network, { host: 'n1:2379' }, { hosts: ['n1'], hostsEverywhere: true })).toBe(200)
  })

  it('is taken with TLS, whose certificate has the names', () =>
    expect(statusOf(loopback, { host: 'store.lab' }, {}, true)).toBe(200))
})

describe('a page of another site', () => {
  it.each<[what: string, asked: Asked, status: number]>([
    ['a form', { origin: 'https://evil.example' }, 403],
    ['a form without an origin', { site: 'cross-site' }, 403],
    ['a frame without an origin', { origin: 'null' }, 403],
    ['another program’s page on this machine', { origin: 'http://127.0.0.1:8080', site: 'same-site' }, 403],
    ['a page of the listener itself', { origin: 'http://127.0.0.1:2379', site: 'same-origin' }, 200],
    ['an address that somebody typed', { site: 'none' }, 200],
  ])('%s', (_, asked, status) => {
    for (const address of [loopback, network, socket]) {
      expect(statusOf(address, { host: '127.0.0.1:2379', ...asked })).toBe(status)
    }
  })

  it('may ask when its origin is listed, and only then', () => {
    const asked = { host: '127.0.0.1:2379', origin: 'https://ui.example', site: 'cross-site' }
    expect(statusOf(loopback, asked, { origins: ['https://ui.example'] })).toBe(200)
    expect(statusOf(loopback, asked, { origins: ['https://other.example'] })).toBe(403)
    expect(statusOf(loopback, asked, { origins: ['*'] })).toBe(200)
  })

  it('may link to a public path, but neither load it nor link to another', () => {
    const guard = createHostOriginCheck(loopback, loopback, false, { publicPaths: ['/page/'] })
    const ask = (path: string, mode: string) =>
      guard((name) => ({ 'sec-fetch-site': 'cross-site', 'sec-fetch-mode': mode })[name], path)?.status ?? 200
    expect([ask('/page/', 'navigate'), ask('/page/', 'no-cors'), ask('/keys', 'navigate')]).toEqual([200, 403, 403])
  })

  it('cannot write over the network under a name that it brought along', () =>
    expect(statusOf(network, { host: 'evil.example:2379', origin: 'http://evil.example:2379' })).toBe(403))
})
