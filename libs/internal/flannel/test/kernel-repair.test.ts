/** docs/rules/flannel.md §12: scenarios 13, 14 and 15; what others do to the kernel, and what the kernel refuses. */
import type { NetworkCommand } from '@cluster/net-state'
import { createModelKernel } from '@cluster/testing/model-kernel'
import { describe, expect, it } from 'vitest'
import {
  bareMachine,
  errorCodeOf,
  networkPerTest,
  overlayRoutes,
  prefix,
  subnetOf,
  type TestMachine,
  vxlanConfig,
  vxlanLease,
} from './test-overlay.ts'

const network = networkPerTest(vxlanConfig)

const mac = '02:00:00:00:00:40'
const peer = vxlanLease('10.78.0.40', mac)
const repaired = 'repaired changes that somebody else made in the kernel'

describe('owned objects are restored within ten seconds, and the repair is logged', () => {
  const route = { destination: '10.5.240.0/24', gateway: '10.5.240.0', device: 'flannel.1' }
  it.each<readonly [string, readonly NetworkCommand[]]>([
    ['a deleted route', [{ kind: 'delete-route', route: { ...route, protocol: '156' } }]],
    [
      'a hijacked route',
      [{ kind: 'replace-route', route: { ...route, gateway: '10.78.0.77', device: 'eth0', protocol: 'boot' } }],
    ],
    ['a deleted device', [{ kind: 'delete-link', device: 'flannel.1' }]],
    [
      'a device taken down and up',
      [
        { kind: 'set-link', device: 'flannel.1', up: false },
        { kind: 'set-link', device: 'flannel.1', up: true },
      ],
    ],
    ['a device taken down', [{ kind: 'set-link', device: 'flannel.1', up: false }]],
    ['another MTU', [{ kind: 'set-link', device: 'flannel.1', mtu: 1400 }]],
    ['another hardware address', [{ kind: 'set-link', device: 'flannel.1', mac: '02:00:00:00:00:77' }]],
    ['a flushed neighbour', [{ kind: 'delete-neighbour', neighbour: { device: 'flannel.1', ip: '10.5.240.0', mac } }]],
    [
      'a flushed forwarding entry',
      [{ kind: 'delete-forwarding-entry', entry: { device: 'flannel.1', mac, remote: '10.78.0.40' } }],
    ],
    [
      'a strange forwarding entry',
      [
        {
          kind: 'replace-forwarding-entry',
          entry: { device: 'flannel.1', mac: '02:00:00:00:00:66', remote: '10.78.0.66' },
        },
      ],
    ],
  ])('%s', async (_, commands) => {
    await network.kv.put(`${prefix}/subnets/10.5.240.0-24`, peer)
    const machine = network.start('10.78.0.11')
    await network.clock.advance(3000)
    const before = machine.kernel.state()
    machine.kernel.disturb(...commands)
    expect(machine.kernel.state()).not.toEqual(before)
    await network.clock.advance(2000)
    const sorted = (state: typeof before) => ({
      ...state,
      links: state.links.toSorted((one, other) => one.name.localeCompare(other.name)),
    })
    expect(sorted(machine.kernel.state())).toEqual(sorted(before))
    expect(machine.messages()).toContain(repaired)
    expect(machine.flannel.status().kernel.repairs).toBeGreaterThan(0)
  })

  it('the filter rules', async () => {
    const machine = network.start('10.78.0.11', { config: { masquerade: true } })
    await network.clock.advance(1000)
    const ingress = expect.objectContaining({ underlay: 'eth0', tunnel: { port: 8472, vni: 1 } })
    const wanted = { network: '10.5.0.0/16', subnet: subnetOf(machine), masquerade: true, forward: true, ingress }
    expect(machine.kernel.filters().get('10.5.0.0/16')).toEqual(wanted)
    machine.kernel.dropFilter('10.5.0.0/16')
    await network.clock.advance(5000)
    expect(machine.kernel.filters().get('10.5.0.0/16')).toEqual(wanted)
    expect(machine.messages()).toContain('repaired missing or changed filter rules')
  })
})

it('nothing is done about what is not ours', async () => {
  const machine = network.start('10.78.0.11')
  await network.clock.advance(3000)
  const applied = machine.kernel.applied.length
  machine.kernel.disturb(
    { kind: 'replace-route', route: { destination: '192.168.7.0/24', gateway: '10.78.0.9', device: 'eth0' } },
    {
      kind: 'replace-route',
      route: { destination: '10.5.250.0/24', gateway: '10.78.0.9', device: 'eth0', protocol: '4' },
    },
    { kind: 'add-link', link: { name: 'flannel.7', kind: 'vxlan', mtu: 1450, up: true } },
  )
  await network.clock.advance(60_000)
  expect(machine.kernel.applied.slice(applied)).toEqual([])
  expect(machine.messages()).not.toContain(repaired)
})

it('entries of machines that left while the service was down are removed', async () => {
  const first = network.start('10.78.0.11')
  await network.kv.put(`${prefix}/subnets/10.5.240.0-24`, peer)
  await network.clock.advance(1000)
  await first.stop()
  await network.kv.delete(`${prefix}/subnets/10.5.240.0-24`)
  const { kernel, file } = first
  network.start('10.78.0.11', { kernel, file })
  await network.clock.advance(1000)
  expect(overlayRoutes(kernel)).toEqual([])
  expect(kernel.state().neighbours).toEqual([])
  expect(kernel.state().forwarding).toEqual([])
})

it('the device of the original daemon is taken over with its address', async () => {
  const bare = bareMachine('10.78.0.11')
  const vxlan = { vni: 1, underlay: 'eth0', local: '10.78.0.11', port: 8472, learning: false, gbp: false }
  const kernel = createModelKernel({
    initial: {
      ...bare,
      links: [...bare.links, { name: 'flannel.1', kind: 'vxlan', mtu: 1450, up: true, mac, vxlan }],
      addresses: [...bare.addresses, { device: 'flannel.1', address: '10.5.9.0/32' }],
      forwarding: [{ device: 'flannel.1', mac: '02:00:00:00:00:66', remote: '10.78.0.66' }],
      routes: [
        ...bare.routes,
        { destination: '10.5.66.0/24', gateway: '10.5.66.0', device: 'flannel.1', onlink: true, protocol: 'boot' },
      ],
    },
  })
  const value = { PublicIP: '10.78.0.11', BackendType: 'vxlan', BackendData: { VtepMAC: mac } }
  await network.kv.put(`${prefix}/subnets/10.5.9.0-24`, JSON.stringify(value), { ttlSeconds: 3600 })
  const machine = network.start('10.78.0.11', { kernel })
  await network.clock.advance(1000)
  expect(await network.leases()).toEqual({ '10.5.9.0-24': value })
  expect(kernel.applied.filter((line) => /^link (add|delete)/.test(line))).toEqual([])
  expect(overlayRoutes(kernel)).toEqual([])
  expect(kernel.state().forwarding).toEqual([])
  expect(machine.flannel.status().ready).toBe(true)
})

describe('at the start it is refused', () => {
  it('to lie over the own link', async () => {
    await network.setConfig({ ...vxlanConfig, Network: '10.78.0.0/16' })
    const machine = network.start('10.78.0.11')
    await network.clock.advance(1000)
    expect(errorCodeOf(machine)).toBe('flannel/network-overlaps')
    expect(machine.kernel.applied).toEqual([])
    expect(await network.leases()).toEqual({})
  })

  it('to lie over another network card', async () => {
    const bare = bareMachine('10.78.0.11')
    const kernel = createModelKernel({
      initial: {
        ...bare,
        links: [...bare.links, { name: 'eth1', kind: '', mtu: 1500, up: true }],
        routes: [...bare.routes, { destination: '10.5.7.0/24', device: 'eth1', protocol: 'kernel', scope: 'link' }],
      },
    })
    const machine = network.start('10.78.0.11', { kernel })
    await network.clock.advance(1000)
    const end = machine.end()
    expect(typeof end === 'object' && end.error).toMatchObject({
      code: 'flannel/network-overlaps',
      message: expect.stringContaining('10.5.7.0/24 on eth1'),
    })
  })

  it('to swallow the store', async () => {
    const machine = network.start('10.78.0.11', { storeAddresses: ['store.example', '10.5.3.4'] })
    await network.clock.advance(1000)
    expect(errorCodeOf(machine)).toBe('flannel/network-overlaps')
  })

  it('to take a foreign device of our name', async () => {
    const bare = bareMachine('10.78.0.11')
    const initial = { ...bare, links: [...bare.links, { name: 'flannel.1', kind: 'bridge', mtu: 1500, up: true }] }
    const machine = network.start('10.78.0.11', { kernel: createModelKernel({ initial }) })
    await network.clock.advance(1000)
    expect(errorCodeOf(machine)).toBe('flannel/foreign-device')
    expect(await network.leases()).toEqual({})
  })

  it('to take the device of another network with the same VNI', async () => {
    const machine = network.start('10.78.0.11')
    await network.clock.advance(1000)
    await network.kv.put(`${prefix}/blue/config`, JSON.stringify({ ...vxlanConfig, Network: '10.6.0.0/16' }))
    const { kernel } = machine
    const blue = network.start('10.78.0.11', { kernel, name: 'blue' })
    await network.clock.advance(1000)
    expect(errorCodeOf(blue)).toBe('flannel/foreign-device')
    expect(machine.flannel.status().ready).toBe(true)
  })

  it('to go on without rights, or without the kernel’s module', async () => {
    const kernel = createModelKernel({
      initial: bareMachine('10.78.0.11'),
      fail: () => ({ reason: 'no-permission', text: 'RTNETLINK answers: Operation not permitted' }),
    })
    const machine = network.start('10.78.0.11', { kernel })
    await network.clock.advance(1000)
    expect(errorCodeOf(machine)).toBe('flannel/kernel-refused')
    expect(await network.leases()).toEqual({})
  })
})

it('a peer that the kernel rejects does not affect other peers, and is logged once', async () => {
  const kernel = createModelKernel({
    initial: bareMachine('10.78.0.11'),
    fail: (command) =>
      command.kind === 'replace-route' && command.route.destination === '10.5.240.0/24'
        ? { reason: 'unreachable', text: 'Nexthop has invalid gateway.' }
        : undefined,
  })
  await network.kv.put(`${prefix}/subnets/10.5.240.0-24`, peer)
  await network.kv.put(`${prefix}/subnets/10.5.241.0-24`, peer.replaceAll('40', '41'))
  const machine = network.start('10.78.0.11', { kernel })
  await network.clock.advance(60_000)
  expect(overlayRoutes(kernel).map(({ destination }) => destination)).toEqual(['10.5.241.0/24'])
  expect(machine.messages().filter((message) => message.startsWith('the kernel refused'))).toHaveLength(1)
  expect(machine.flannel.status()).toMatchObject({
    ready: true,
    kernel: { failures: [expect.stringContaining('invalid gateway')] },
  })
})

describe('the service is ready when the routes to all machines exist', () => {
  const routesWhenReady = async (machine: TestMachine): Promise<readonly string[]> => {
    let destinations: readonly string[] = ['never ready']
    void machine.flannel.ready(new AbortController().signal).then(() => {
      destinations = overlayRoutes(machine.kernel).map(({ destination }) => destination)
    })
    await network.clock.advance(20_000)
    return destinations
  }

  it('also to the one that has the former subnet of this machine', async () => {
    const first = network.start('10.78.0.11')
    await network.clock.advance(1000)
    const former = subnetOf(first)
    const key = `${prefix}/subnets/${former.replace('/', '-')}`
    await first.stop()
    await network.kv.delete(key)
    await network.kv.put(key, peer)
    const { kernel, file } = first
    const again = network.start('10.78.0.11', { kernel, file })
    expect(await routesWhenReady(again)).toEqual([former])
    expect(subnetOf(again)).not.toBe(former)
    expect(again.messages().filter((message) => message.startsWith('the kernel refused'))).toEqual([])
  })

  it('also to one that the kernel takes only the second time', async () => {
    let refusals = 1
    const kernel = createModelKernel({
      initial: bareMachine('10.78.0.11'),
      fail: ({ kind }) =>
        kind === 'replace-route' && refusals-- > 0 ? { reason: 'other', text: 'No buffer space available' } : undefined,
    })
    await network.kv.put(`${prefix}/subnets/10.5.240.0-24`, peer)
    expect(await routesWhenReady(network.start('10.78.0.11', { kernel }))).toEqual(['10.5.240.0/24'])
  })

  it('but for one that it never takes', async () => {
    const kernel = createModelKernel({
      initial: bareMachine('10.78.0.11'),
      fail: ({ kind }) =>
        kind === 'replace-route' ? { reason: 'unreachable', text: 'Nexthop has invalid gateway.' } : undefined,
    })
    await network.kv.put(`${prefix}/subnets/10.5.240.0-24`, peer)
    expect(await routesWhenReady(network.start('10.78.0.11', { kernel }))).toEqual([])
  })
})

it('the kernel is not changed while it cannot be observed', async () => {
  let blind = false
  const kernel = createModelKernel({
    initial: bareMachine('10.78.0.11'),
    failObserve: () => (blind ? new Error('ip: not found') : undefined),
  })
  const machine = network.start('10.78.0.11', { kernel })
  await network.clock.advance(1000)
  const applied = kernel.applied.length
  blind = true
  kernel.disturb({ kind: 'set-link', device: 'flannel.1', mtu: 1400 })
  await network.kv.put(`${prefix}/subnets/10.5.240.0-24`, peer)
  await network.clock.advance(60_000)
  expect(kernel.applied.slice(applied)).toEqual([])
  expect(
    machine.messages().filter((message) => message.startsWith('cannot read the state of the kernel')),
  ).toHaveLength(1)
  blind = false
  await network.clock.advance(2000)
  expect(overlayRoutes(kernel)).toHaveLength(1)
})

it('the service is ready only when the first snapshot is in the kernel', async () => {
  let releases: () => void = () => undefined
  const held = new Promise<void>((resolve) => {
    releases = resolve
  })
  const model = createModelKernel({ initial: bareMachine('10.78.0.11') })
  const kernel = {
    ...model,
    apply: async (...words: Parameters<typeof model.apply>) => {
      if (words[0].some(({ kind }) => kind === 'replace-route')) await held
      return model.apply(...words)
    },
  }
  await network.kv.put(`${prefix}/subnets/10.5.240.0-24`, peer)
  const machine = network.start('10.78.0.11', { kernel })
  let isReady = false
  void machine.flannel.ready(new AbortController().signal).then((ready) => {
    isReady = ready
  })
  await network.clock.advance(5000)
  expect(subnetOf(machine)).not.toBe('none')
  expect(machine.flannel.status()).toMatchObject({ phase: 'programming', ready: false })
  expect(isReady).toBe(false)
  releases()
  await network.clock.advance(100)
  expect(isReady).toBe(true)
})
