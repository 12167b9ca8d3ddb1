import { canonicalIpAddress } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { chooseHostAddress, findHostAddress, type HostAddressOptions } from './host-address.ts'
import { hasHostAddress, parseDefaultRoutes, parseTransientAddresses } from './host-network.ts'

const names = new Map([
  ['node1', '127.0.1.1'],
  ['node1.example.org', '10.0.0.1'],
])

/** @param listed `DEVICE ADDRESS/LENGTH [transient]`. The default routes are on eth0, with the gateway 10.0.0.254. */
function choose(listed: string, { source, ...options }: HostAddressOptions & { readonly source?: string }): string {
  const addresses = listed.split(', ').map((line) => {
    const [device = '', address = '', length, flag] = line.split(/[ /]/)
    return { device, address, prefixLength: Number(length), isTransient: flag !== undefined }
  })
  const texts = [options.given, options.toward, options.near, ...(options.current ?? [])].flatMap((text) => text ?? [])
  const chosen = chooseHostAddress(options, {
    addresses,
    defaultRoutes: [
      { device: 'eth0', family: 'ipv4', gateway: '10.0.0.254' },
      { device: 'eth0', family: 'ipv6' },
    ],
    resolved: new Map(texts.map((text) => [text, canonicalIpAddress(text) ?? names.get(text) ?? ''])),
    source,
  })
  return chosen.ok ? [chosen.value.address, ...chosen.value.passedOver].join(' over ') : chosen.error.kind
}

const dual = 'eth0 fd00::a/64, eth0 fe80::1/64, eth0 10.0.0.1/24, wg0 10.9.0.1/32'
const twins = 'eth0 10.0.0.99/24, eth0 10.0.0.1/24'
const preferred = { toward: '10.0.0.2', source: '10.0.0.99' }

it.each<[string, string, Parameters<typeof choose>[1], string]>([
  ['IPv4 of the default route', dual, {}, '10.0.0.1'],
  ['IPv6 if there is no IPv4', 'eth0 169.254.1.1/16, eth0 fd00::a/64, docker0 172.17.0.1/16', {}, 'fd00::a'],
  ['no temporary address', 'eth0 fd00::77/64 transient, eth0 fd00::a/64', {}, 'fd00::a'],
  ['the only one, without a default route', 'lo 127.0.0.1/8, eth1 10.1.0.1/24', {}, '10.1.0.1'],
  ['none of several, without a default route', 'eth1 10.1.0.1/24, eth2 10.2.0.1/24', {}, 'none'],
  ['no floating /32 that is listed first', 'eth0 10.0.0.99/32, eth0 10.0.0.1/24', {}, '10.0.0.1 over 10.0.0.99'],
  ['no floating /128', 'eth0 fd00::99/128, eth0 fd00::a/64', {}, 'fd00::a over fd00::99'],
  ['neither of two in one subnet', twins, {}, 'ambiguous'],
  ['neither of two in one subnet, whichever the kernel prefers', twins, preferred, 'ambiguous'],
  ['no floating source on another link', 'lo 10.0.0.99/32, eth0 10.0.0.1/24', preferred, '10.0.0.1 over 10.0.0.99'],
  ['the one in use', twins, { ...preferred, current: [undefined, '10.7.0.1', '10.0.0.1'] }, '10.0.0.1'],
  ['that of the route to the cluster', dual, { toward: '10.9.0.2', source: '10.9.0.1' }, '10.9.0.1'],
  ['the family of the cluster', dual, { toward: 'fd00::b', source: 'fd00::a' }, 'fd00::a'],
  ['loopback on one computer', dual, { toward: '127.0.0.2', source: '127.0.0.1' }, '127.0.0.1'],
  ['none without a route to the cluster', 'eth0 10.0.0.1/24', { toward: 'fd00::b' }, 'no-route'],
  ['that of the route to a former address', dual, { near: '10.9.0.2', source: '10.9.0.1' }, '10.9.0.1'],
  ['the default one without a route to a former address', 'eth0 10.0.0.1/24', { near: 'fd00::b' }, '10.0.0.1'],
  ['the default one after loopback', dual, { near: '127.0.0.2', source: '127.0.0.1' }, '10.0.0.1'],
  [
    'neither of two near a former address',
    `${dual}, eth1 10.8.0.1/24, eth1 10.8.0.9/24`,
    { near: '10.8.0.2', source: '10.8.0.1' },
    'ambiguous',
  ],
  ['the given one, in canonical form', dual, { given: '[FD00:0::A]', current: ['10.0.0.1'] }, 'fd00::a'],
  ['a given host name', dual, { given: 'node1.example.org' }, 'node1.example.org'],
  ['no host name for 127.0.1.1', dual, { given: 'node1' }, 'unreachable-scope'],
  ['no link-local IPv6 address', dual, { given: 'fe80::1' }, 'unreachable-scope'],
  ['no outer address of NAT', dual, { given: '203.0.113.1' }, 'not-own'],
])('chooses %s', (_, listed, options, expected) => expect(choose(listed, options)).toBe(expected))

it('reads the best default route of each family, and none that is down or rejects', () => {
  const route4 = (name: string, destination: string, flags: string, metric: number): string =>
    `${name}\t${destination}\t0100000A\t${flags}\t0\t0\t${metric}\t00000000\t0\t0\t0\n`
  const zero = '0'.repeat(32)
  const route6 = (name: string, length: string, flags: string, metric: string): string =>
    `${zero} ${length} ${zero} 00 ${zero} ${metric} 00000001 00000000 ${flags}     ${name}\n`
  const ipv4 = [
    route4('subnet', '0000000A', '0001', 0),
    route4('down', '00000000', '0002', 1),
    route4('far', '00000000', '0003', 200),
    route4('near', '00000000', '0003', 9),
  ]
  const ipv6 = [route6('subnet', '40', '1', '1'), route6('lo', '00', '00200201', '2'), route6('eth0', '00', '3', '400')]
  expect(parseDefaultRoutes(ipv4.join(''), ipv6.join(''))).toEqual([
    { device: 'near', family: 'ipv4', gateway: '10.0.0.1' },
    { device: 'eth0', family: 'ipv6' },
  ])
  expect(parseDefaultRoutes('', '')).toEqual([])
})

it('reads which IPv6 addresses are temporary or deprecated', () => {
  const rows = ['80', '01', 'a0'].map((flags, index) => `fd00${'0'.repeat(27)}${index + 1} 02 40 00 ${flags}   eth0\n`)
  expect(parseTransientAddresses(rows.join(''))).toEqual(['fd00::2', 'fd00::3'])
})

it('asks the kernel for addresses and routes', async () => {
  expect(await Promise.all(['127.0.0.9', '203.0.113.77', '2001:db8::77'].map(hasHostAddress))).toEqual([
    true,
    false,
    false,
  ])
  expect(await findHostAddress({ toward: '127.0.0.1' })).toMatchObject({ value: { address: '127.0.0.1' } })
})
