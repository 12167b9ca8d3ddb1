/** Which senders reach the overlay, with every backend: the service decides the rules, and a real kernel applies them. */
import { execFileSync, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { openIprouteAdapter } from '@cluster/linux-net'
import { assert, systemClock } from '@cluster/prelude'
import { backendTypes } from '@cluster/subnet/internal'
import { describe, expect, it, onTestFinished } from 'vitest'
import type { FlannelConfig } from '../src/index.ts'
import { macOf, networkPerTest, prefix, type TestMachine, vxlanConfig } from './test-overlay.ts'

const network = networkPerTest()
const peerKey = `${prefix}/subnets/10.5.2.0-24`
const backends = [
  ...backendTypes.map((Type) => ({ Type })),
  { Type: 'vxlan', DirectRouting: true, Port: 4789, VNI: 77 },
]

/** Starts 10.78.0.11 with the subnet 10.5.1.0/24, and its peer 10.78.0.12 with 10.5.2.0/24. */
async function startWithPeer(Backend: { readonly Type: string }, config: FlannelConfig = {}): Promise<TestMachine> {
  await network.setConfig({ ...vxlanConfig, Backend })
  const lease = (PublicIP: string) =>
    JSON.stringify({ PublicIP, BackendType: Backend.Type, BackendData: { VtepMAC: macOf(12) } })
  await network.kv.put(`${prefix}/subnets/10.5.1.0-24`, '{"PublicIP":"10.78.0.11"}')
  await network.kv.put(peerKey, lease('10.78.0.12'))
  await network.kv.put(`${prefix}/subnets/10.0.0.0-8`, lease('10.78.0.66'))
  const machine = network.start('10.78.0.11', { config })
  await network.clock.advance(1000)
  return machine
}

function filterOf({ kernel }: TestMachine) {
  const filter = kernel.filters().get('10.5.0.0/16')
  assert(filter?.ingress !== undefined, 'the overlay has an ingress filter')
  return { ...filter, ingress: filter.ingress }
}

describe.each(backends)('%j', (backend) => {
  it('admits only machines with a valid lease, on each port that it opens, also after it has stopped', async () => {
    const machine = await startWithPeer(backend, { forward: false })
    await machine.stop()
    const { sources, tunnel } = filterOf(machine).ingress
    const ports = [
      ...machine.kernel.state().links.flatMap(({ vxlan }) => (vxlan ? [{ port: vxlan.port, vni: vxlan.vni }] : [])),
      ...machine.tunnels.opened.map(({ bind }) => ({ port: bind.port })),
    ]
    expect(tunnel === undefined ? [] : [tunnel]).toEqual(ports)
    const isRouted = ports.length === 0 || 'DirectRouting' in backend
    expect(sources).toEqual(['10.78.0.12/32', ...(isRouted ? ['10.5.2.0/24'] : [])])
  })

  it('leaves the port of its tunnel open to trusted senders only with udp', async () => {
    const { tunnel } = filterOf(await startWithPeer(backend, { checkSources: false })).ingress
    expect(tunnel !== undefined).toBe(backend.Type === 'vxlan')
  })

  it('refuses a machine as soon as its lease is gone, and keeps the networks of the operator', async () => {
    const machine = await startWithPeer(backend, { allowFrom: ['192.168.7.0/24'] })
    await network.kv.delete(peerKey)
    await network.clock.advance(100)
    expect(filterOf(machine).ingress.sources).toEqual(['192.168.7.0/24'])
    expect(machine.messages()).not.toContain('repaired missing or changed filter rules')
  })
})

it('trusts only the devices that the overlay reference lists', async () => {
  const reference = readFileSync(new URL('../../../../docs/reference/overlay.md', import.meta.url), 'utf8')
  const listed = /devices named (.*) are accepted/.exec(reference)?.[1]?.match(/[\w-]+(?=\*`)/g)
  expect(filterOf(await startWithPeer({ Type: 'vxlan' })).ingress.trustedDevicePrefixes).toEqual(listed)
})

it('a new vxlan device is down until its port is filtered', async () => {
  await network.setConfig(vxlanConfig)
  const { kernel } = network.start('10.78.0.11')
  kernel.filter.sync = (_, signal) => network.clock.sleep(2000, signal).then(() => [])
  const isUp = () => kernel.state().links.find(({ kind }) => kind === 'vxlan')?.up
  await network.clock.advance(1000)
  const wasUp = isUp()
  await network.clock.advance(4000)
  expect([wasUp, isUp()]).toEqual([false, true])
})

it.each(['10.0.0.1', '10.0.0.1/8', 'fd00::/8', ''])('%j is not a network to admit', (text) =>
  expect(() => network.start('10.78.0.11', { config: { allowFrom: ['192.168.7.0/24', text] } })).toThrow(
    'expected IPv4 networks',
  ),
)

/** The links of the machine, each with its other end in the sender's namespace, and the sender's tunnels. */
const topology = `
ip netns add $M; ip netns add $S
for n in $M $S; do ip netns exec $n sh -c 'for c in all default; do echo 0 > /proc/sys/net/ipv4/conf/$c/rp_filter; done'; done
devices='eth0 eth1 overlay0 podman1'; mac='address ${macOf(1)}'
ip -n $M -batch - <<END
link set lo up
$(for d in $devices; do echo link add $d up arp off $mac type veth peer name $d $mac netns $S; done)
address add 10.78.0.11/24 dev eth0
address add fd00::11/64 dev eth0 nodad
address add 10.5.1.1/24 dev overlay0
link add flannel.1 up $mac type vxlan id 1 local 10.78.0.11 dev eth0 dstport 8472
link add flannel.2 up $mac type vxlan id 2 local 10.78.0.11 dev eth0 dstport 8472
address add 10.5.1.0/32 dev flannel.1
END
tunnel() {
  echo link add $1 up type vxlan id $2 local $3 remote $4 dstport 8472
  echo neighbour add 10.5.1.1 lladdr ${macOf(1)} dev $1
}
ip -n $S -batch - <<END
link set lo up
$(for d in $devices; do echo link set $d up arp off; done)
address add 10.78.0.66/24 dev eth0
address add fd00::66/64 dev eth0 nodad
$(for a in 10.78.0.12 10.5.1.2 10.5.2.2 10.89.0.2 10.100.3.200 10.100.3.201; do echo address add $a/32 dev lo; done)
$(tunnel peer 1 10.78.0.12 10.78.0.11; tunnel other 2 10.78.0.66 10.78.0.11; tunnel six 1 fd00::66 fd00::11)
END
ip netns exec $M sh -c 'echo 1 > /proc/sys/net/ipv4/ip_forward'
ip netns exec $M nft 'add table ip test; add set ip test seen { type inet_service; flags dynamic; }
add chain ip test in { type filter hook input priority 0; }; add rule ip test in add @seen { udp dport }
add chain ip test out { type filter hook postrouting priority 0; }; add rule ip test out add @seen { udp dport }
add chain ip test pre { type nat hook prerouting priority -100; }
add rule ip test pre ip daddr 10.78.0.11 udp dport 9000-9099 dnat to 10.5.1.1'`

const packets = [
  ['a stranger by a route', false, 'eth0', '10.78.0.66'],
  ['a stranger on another link', false, 'eth1', '10.78.0.66'],
  ['a stranger with the address of a local container', false, 'eth0', '10.5.1.2'],
  ['a stranger with the address of a remote container', false, 'eth0', '10.5.2.2'],
  ['a stranger by a tunnel over IPv6', false, 'six', '10.5.2.2'],
  ['a stranger between two of many peers', false, 'eth0', '10.100.3.201'],
  ['one of many peers', true, 'eth0', '10.100.3.200'],
  ['a peer by its tunnel', true, 'peer', '10.5.2.2'],
  ['another network on the same port', true, 'other', '10.5.2.2'],
  ['a local container', true, 'overlay0', '10.5.1.2'],
  ['a container of another local network', true, 'podman1', '10.89.0.2'],
] as const

const hasKernel =
  spawnSync('unshare', ['--net', 'sh', '-c', 'nft list tables && iptables-save && ping -V']).status === 0

describe.skipIf(!hasKernel)('a real kernel (needs root, nft, iptables and ping)', () => {
  it.each(['nft', 'iptables'] as const)('with 1,000 peers in %s drops only the packets of strangers', async (mode) => {
    const [M, S] = [randomUUID(), randomUUID()]
    // Without --norc, bash reads ~/.bashrc when its standard input is a socket, as Node's pipes are.
    const sh = (script: string) =>
      execFileSync('bash', ['--norc', '-ec', script], { env: { ...process.env, M, S }, encoding: 'utf8' })
    onTestFinished(() => void sh('ip netns delete $M; ip netns delete $S'))
    sh(topology)
    const many = Array.from({ length: 1000 }, (_, n) => `10.100.${n >> 7}.${(n % 128) * 2}/32`)
    const adjacentAndNested = ['10.7.0.0/24', '10.7.1.0/24', '10.7.1.7/32']
    const machine = await startWithPeer({ Type: 'vxlan' }, { allowFrom: [...many, ...adjacentAndNested] })
    const open = () => openIprouteAdapter({ prefix: ['ip', 'netns', 'exec', M], clock: systemClock, filterMode: mode })
    await using kernel = await open()
    await using restarted = await open()
    const filter = filterOf(machine)
    await kernel.filter.sync(filter)
    expect(await restarted.filter.sync(filter)).toEqual([])

    let port = 9000
    const arrives = (device: string, source: string, to = '10.5.1.1'): boolean =>
      sh(`ip netns exec $S bash --norc -ec 'ip route replace ${to} dev ${device} src ${source}; echo > /dev/udp/${to}/${++port}'
        ip netns exec $M nft list set ip test seen`).includes(String(port))
    expect(packets.map(([name, , device, source]) => [name, arrives(device, source), device, source])).toEqual(packets)
    expect(arrives('eth0', '10.78.0.66', '10.78.0.11'), 'a published port').toBe(true)
    const isForwarded = (device: string, source: string) => arrives(device, source, '10.78.0.13')
    expect(isForwarded('overlay0', '10.5.1.2'), 'a container to another machine').toBe(true)
    for (const source of ['10.5.1.2', '10.5.2.2'])
      expect(isForwarded('eth0', source), `a stranger as ${source}, to be masqueraded`).toBe(false)
    const ping = 'ip -n $S route replace 10.5.1.1 dev eth0; ip netns exec $M ping -c 1 -I 10.5.1.1 10.78.0.66'
    expect(sh(ping), 'a reply').toContain('1 received')

    for (const sources of [[], ['0.0.0.0/0']]) {
      const changed = { ...filter, ingress: { ...filter.ingress, sources } }
      await kernel.filter.sync(changed)
      expect(await restarted.filter.sync(changed)).toEqual([])
      expect(arrives('peer', '10.5.2.2'), 'the tunnel of a former peer').toBe(sources.length > 0)
    }
    await kernel.filter.remove(filter.network)
    expect(sh('ip netns exec $M sh -c "nft list tables; iptables-save"')).not.toMatch(/cluster-|CLU-/)
  })
})
