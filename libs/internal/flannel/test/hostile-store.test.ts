/** What anybody who reaches the store may write below the network's prefix, and what must not come of it. */
import { createModelKernel } from '@cluster/testing/model-kernel'
import { beforeEach, describe, expect, it } from 'vitest'
import { createMemorySubnetFile } from '../src/index.ts'
import {
  bareMachine,
  macOf,
  networkPerTest,
  overlayRoutes,
  prefix,
  subnetOf,
  type TestMachine,
  type TestNetwork,
  vxlanConfig,
  vxlanLease,
} from './test-overlay.ts'

const network = networkPerTest(vxlanConfig)

const put = (name: string, value: string) => network.kv.put(`${prefix}/subnets/${name}`, value)
const routes = (machine: TestMachine): readonly string[] =>
  overlayRoutes(machine.kernel).map(({ destination }) => destination)
const reasonOf = (machine: TestMachine, subnet: string): string | undefined =>
  machine.flannel.status().peers.find((one) => one.subnet === subnet)?.reason
const start = async (options?: Parameters<TestNetwork['start']>[1], address = '10.78.0.11'): Promise<TestMachine> => {
  const machine = network.start(address, options)
  await network.clock.advance(1000)
  return machine
}
const restart = async (machine: TestMachine): Promise<TestMachine> => {
  await machine.stop()
  return start({ kernel: machine.kernel, file: machine.file })
}

describe('a value that cannot be serialised again does not stop any service', () => {
  const deep = `${'['.repeat(20_000)}${']'.repeat(20_000)}`
  const value = `{"PublicIP":"10.78.0.40","BackendType":"vxlan","BackendData":{"x":${deep}}}`

  it('in the own lease, in that of another machine, at a start', async () => {
    const machine = await start()
    const key = subnetOf(machine).replace('/', '-')
    const before = await network.leases()
    await put(key, value)
    await network.clock.advance(120_000)
    expect(await network.leases()).toEqual(before)
    await put('10.6.200.0-24', value)
    const again = await restart(machine)
    expect([again.end(), again.flannel.status().ready]).toEqual([undefined, true])
  })

  it('in the configuration: it is waited for another one', async () => {
    await network.setConfig(`{"Network":"10.5.0.0/16","Backend":{"Type":"vxlan","VNI":${deep}}}`)
    const machine = await start()
    expect(machine.flannel.status().phase).toBe('waiting-for-config')
    expect(machine.log.find(({ level }) => level === 'warn')?.fields['problem']).toContain('more than 100 levels')
    await network.setConfig(vxlanConfig)
    await network.clock.advance(1000)
    expect(machine.flannel.status().ready).toBe(true)
  })
})

describe('a machine keeps its subnet over a restart, whatever key is written meanwhile', () => {
  it.each([
    ['10.5.0.0-16', 'x'],
    ['10.5.0.0-16', vxlanLease('10.78.0.99', macOf(99))],
    ['10.5.0.0-17', '{}'],
    ['OWN.7-24', 'x'],
    ['OWN.0-024', vxlanLease('10.78.0.99', macOf(99))],
    ['OWN.128-25', vxlanLease('10.78.0.99', macOf(99))],
    ['OWN.0-23', vxlanLease('127.0.0.1', macOf(99))],
  ])('%s %s', async (name, value) => {
    const machine = await start()
    const subnet = subnetOf(machine)
    await put(name.replace('OWN', subnet.replace(/\.0\/24$/, '')), value)
    const again = await restart(machine)
    expect([again.end(), subnetOf(again)]).toEqual([undefined, subnet])
  })
})

describe('a newer lease cannot take over the traffic of an older one', () => {
  const [two, three] = [macOf(12), macOf(13)]
  beforeEach(async () => {
    await put('10.5.58.0-24', vxlanLease('10.78.0.12', two))
  })

  it.each([
    ['a part of the subnet', '10.5.58.128-25', vxlanLease('10.78.0.13', three)],
    ['the subnet, spelled in another way', '10.5.58.0-024', vxlanLease('10.78.0.13', three)],
    ['the subnet, with host bits', '10.5.58.7-24', vxlanLease('10.78.0.13', three)],
    ['the hardware address', '10.5.1.0-24', vxlanLease('10.78.0.99', two)],
    ['the gateway, with the same owner', '10.5.58.0-23', vxlanLease('10.78.0.12', macOf(66))],
  ])('%s', async (_, name, value) => {
    const machine = await start()
    const before = machine.kernel.state()
    await put(name, value)
    await network.clock.advance(1000)
    expect(machine.kernel.state()).toEqual(before)
    const again = await restart(machine)
    expect(again.kernel.state()).toEqual(before)
    expect(again.log.filter(({ level }) => level === 'warn')).toHaveLength(1)
  })

  it('and gets its own when the older one has gone', async () => {
    await put('10.5.58.128-25', vxlanLease('10.78.0.13', three))
    const machine = await start()
    expect(routes(machine)).toEqual(['10.5.58.0/24'])
    expect(reasonOf(machine, '10.5.58.128/25')).toBe(
      'its subnet belongs to 10.78.0.12, whose lease 10.5.58.0/24 is older',
    )
    await network.kv.delete(`${prefix}/subnets/10.5.58.0-24`)
    await network.clock.advance(10)
    expect(routes(machine)).toEqual(['10.5.58.128/25'])
    expect((await machine.flannel.plan()).lines).toEqual([])
  })

  it('a machine that got another address since takes another hardware address, since the old lease has its own', async () => {
    const machine = await start()
    const [former] = Object.values(await network.leases()).filter((lease) => JSON.stringify(lease).includes('.11"'))
    await machine.stop()
    machine.kernel.disturb(
      { kind: 'delete-address', address: { device: 'eth0', address: '10.78.0.11/24' } },
      { kind: 'add-address', address: { device: 'eth0', address: '10.78.0.21/24' } },
    )
    const moved = await start({ kernel: machine.kernel, file: machine.file }, '10.78.0.21')
    const other = await start({}, '10.78.0.14')
    expect(routes(other)).toContain(subnetOf(moved))
    expect(JSON.stringify(former)).not.toContain(moved.kernel.state().links.find(({ kind }) => kind === 'vxlan')?.mac)
  })
})

describe('nothing is laid over the store', () => {
  it('by a lease, also when its name leads to another address by then, and it heals', async () => {
    const storeAddresses: string[] = ['10.78.0.254']
    const machine = await start({ storeAddresses })
    await put('10.5.9.0-24', vxlanLease('10.78.0.40', macOf(40)))
    await network.clock.advance(100)
    expect(routes(machine)).toEqual(['10.5.9.0/24'])
    storeAddresses[0] = '10.5.9.5'
    machine.kv.setUnavailable(true)
    await network.clock.advance(11_000)
    expect(routes(machine)).toEqual([])
    expect(reasonOf(machine, '10.5.9.0/24')).toBe('it lies over the store, which is at 10.5.9.5')
  })

  it('by a route of an earlier run that hides it at the start', async () => {
    const machine = await start()
    await put('10.5.9.0-24', vxlanLease('10.78.0.40', macOf(40)))
    await network.clock.advance(100)
    await machine.stop()
    const { kernel, file } = machine
    const again = await start({ kernel, file, storeAddresses: ['10.5.9.5'], isStoreAway: true })
    await network.clock.advance(5000)
    expect(routes(again)).toEqual([])
    expect(again.messages()).toContain('removed an old route that blocked the way to the store')
  })
})

it.each([
  ...['127.0.0.1', '0.1.2.3', '224.0.0.1', '239.1.1.1', '240.0.0.1', '255.255.255.255'],
  ...['10.78.0.255', '10.78.0.0', '10.99.0.1'],
])('no packets are sent to %s', async (publicIp) => {
  const bare = bareMachine('10.78.0.11')
  const addresses = [...bare.addresses, { device: 'eth0', address: '10.99.0.1/32' }]
  const machine = await start({ kernel: createModelKernel({ initial: { ...bare, addresses } }) })
  await put('10.5.201.0-24', vxlanLease(publicIp, macOf(40)))
  await network.clock.advance(100)
  expect(routes(machine)).toEqual([])
  expect(reasonOf(machine, '10.5.201.0/24')).toBe(`its public address ${publicIp} is not that of another machine`)
})

it('nor to somebody with the hardware address of this machine', async () => {
  const machine = await start()
  const mac = machine.kernel.state().links.find(({ kind }) => kind === 'vxlan')?.mac ?? ''
  await put('10.5.201.0-24', vxlanLease('10.78.0.40', mac))
  await network.clock.advance(100)
  expect(reasonOf(machine, '10.5.201.0/24')).toBe(`it has the hardware address of this machine, ${mac}`)
})

it("a lease for a part of this machine's subnet gets no route", async () => {
  const machine = await start()
  const part = subnetOf(machine).replace('.0/24', '.128/25')
  await put(part.replace('/', '-'), vxlanLease('10.78.0.40', macOf(40)))
  await network.clock.advance(100)
  expect(routes(machine)).toEqual([])
  expect(reasonOf(machine, part)).toContain('it overlaps the subnet of this machine')
})

describe('routes of an administrator', () => {
  const route = { destination: '10.5.77.0/24', gateway: '10.78.0.254', device: 'eth0', protocol: 'boot' } as const

  it.each(['vxlan', 'host-gw'])('stay over restarts of a machine without peers, with %s', async (type) => {
    await network.setConfig({ Network: '10.5.0.0/16', Backend: { Type: type } })
    const machine = await start()
    machine.kernel.disturb({ kind: 'replace-route', route })
    const again = await restart(machine)
    await network.clock.advance(20_000)
    expect(routes(again)).toEqual(['10.5.77.0/24'])
  })

  it("routes that differ from the original flanneld's stay, and each adopted route is logged", async () => {
    await network.setConfig({ Network: '10.5.0.0/16', Backend: { Type: 'host-gw' } })
    const bare = bareMachine('10.78.0.11')
    const own = { ...route, destination: '10.5.78.0/24', metric: 50 }
    const kernel = createModelKernel({ initial: { ...bare, routes: [...bare.routes, route, own] } })
    const file = createMemorySubnetFile('FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.9.1/24\n')
    const machine = await start({ kernel, file })
    expect(routes(machine)).toEqual(['10.5.78.0/24'])
    const told = machine.log.filter(({ message }) => message === 'took over a route of the original flannel')
    expect(told.map(({ fields }) => fields)).toEqual([{ route: '10.5.77.0/24 via 10.78.0.254 dev eth0' }])
  })
})

it('a thousand odd writes make a line for each kind, and none that is long', async () => {
  const machine = await start()
  const before = machine.log.length
  for (let number = 0; number < 250; number++) {
    await put(`${number}${'\u001b[2J'.repeat(100)}`, 'x')
    await put(`10.5.${number}.0-30`, JSON.stringify({ PublicIP: '10.78.0.40', BackendType: 'x'.repeat(60_000) }))
    await put(`10.6.${number}.0-24`, vxlanLease('10.78.0.40', macOf(number)))
    await network.setConfig({ ...vxlanConfig, SubnetLen: 20 + (number % 4) })
  }
  await network.clock.advance(60_000)
  const lines = machine.log.slice(before).map(({ message, fields }) => `${message} ${JSON.stringify(fields)}`)
  expect(lines.length).toBeLessThan(30)
  expect(Math.max(...lines.map(({ length }) => length))).toBeLessThan(600)
  await network.clock.advance(600_000)
  expect(machine.log.find(({ fields }) => fields['alike'] === 248)).toBeDefined()
  const { problems } = machine.flannel.status()
  expect(problems).toHaveLength(3)
  expect(problems.join()).not.toContain('\u001b')
})

it('repeated deletions of the lease and rejected kernel commands do not flood the log', async () => {
  await network.setConfig({ Network: '10.5.0.0/16', Backend: { Type: 'host-gw' } })
  const kernel = createModelKernel({
    initial: bareMachine('10.78.0.11'),
    fail: ({ kind }) => (kind === 'replace-route' ? { reason: 'unreachable', text: 'invalid gateway' } : undefined),
  })
  const machine = await start({ kernel })
  const key = subnetOf(machine).replace('/', '-')
  for (let number = 0; number < 200; number++) {
    await network.kv.delete(`${prefix}/subnets/${key}`)
    await put('10.5.240.0-24', JSON.stringify({ PublicIP: `10.99.0.${number + 1}`, BackendType: 'host-gw' }))
    await network.clock.advance(2000)
  }
  expect(Object.keys(await network.leases())).toContain(key)
  const told = machine.log.filter(({ level }) => level !== 'debug')
  expect(told.length).toBeLessThan(150)
})
