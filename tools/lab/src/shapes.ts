/**
 * The networks that stock machines can be in. A shape is data: commands for the lab's namespace, which plays the router
 * and the internet, and commands that each machine runs at every boot.
 */
import type { Lab } from './lab.ts'
import { bridgeName, hostAddress, privateBridgeName, privateLinkName } from './names.ts'
import { runInNetwork } from './network.ts'
import type { BindMount } from './state.ts'

type MachineNetwork = {
  /** The address that the machine joins with. */
  readonly address: string
  /** The address at which the internet reaches it. Absent behind a masquerading router. */
  readonly publicAddress?: string
  /** Command lines for `ExecStart=`. */
  readonly commands: readonly string[]
}

export type Network = {
  /** Lines of a shell script for the lab's namespace. */
  readonly router: readonly string[]
  readonly machines: readonly MachineNetwork[]
  /** Whether the machines join with another address than that of their default route. */
  readonly isPrivate?: boolean
  /** Files of the host that each machine gets. */
  readonly binds?: readonly BindMount[]
}

/** The lab's namespace, as a machine sees it. A machine that reboots itself uses it to plug its links in again. */
export const routerFile = '/run/lab-router'

/** In the shape `floating-address`, the router sends this address to one machine: at first to m1. */
export const floatingAddress = '203.0.113.100'

const onRouter = `nsenter --net=${routerFile}`

/** Routing between the networks on one bridge. Redirects would let the machines bypass the router. */
const forwarding = [
  'echo 1 > /proc/sys/net/ipv4/ip_forward',
  `for link in all ${bridgeName}; do echo 0 > /proc/sys/net/ipv4/conf/$link/send_redirects; done`,
  '[ ! -d /proc/sys/net/bridge ] || echo 0 > /proc/sys/net/bridge/bridge-nf-call-iptables',
]

const chain = (type: string, hook: string, priority: number, rules: readonly string[]): string =>
  `nft 'table ip lab { chain ${hook} { type ${type} hook ${hook} priority ${priority}; ${rules.join('; ')}; }; }'`

/** Gives the link `host0` an address, and the default route. */
const uplink = (address: string, gateway: string): readonly string[] => [
  `ip address replace ${address}${address.includes(':') ? '/64 nodad' : '/24'} dev host0`,
  'ip link set host0 up',
  `ip route replace default via ${gateway}`,
]

const onBridge = (address: string): MachineNetwork => ({
  address,
  publicAddress: address,
  commands: uplink(address, hostAddress),
})

const flat = (hosts: readonly number[]): Network => ({
  router: [],
  machines: hosts.map((host) => onBridge(`172.30.0.${host}`)),
})

/** Rented servers: `host0` is public. `private0` has a smaller MTU, as the private networks of providers have. */
const twoInterfaces = (hosts: readonly number[]): Network => ({
  isPrivate: true,
  router: [`ip link add ${privateBridgeName} up type bridge`],
  machines: hosts.map((host, index) => {
    const port = privateLinkName(`m${index + 1}`)
    return {
      address: `10.9.0.${host}`,
      publicAddress: `172.30.0.${host}`,
      commands: [
        ...uplink(`172.30.0.${host}`, hostAddress),
        // The kernel removes the link of the previous boot only after a while.
        `-${onRouter} ip link delete ${port}`,
        `ip link add private0 up mtu 1450 type veth peer name ${port} netns ${routerFile}`,
        `${onRouter} ip link set ${port} up master ${privateBridgeName}`,
        `ip address replace 10.9.0.${host}/24 dev private0`,
      ],
    }
  }),
})

const ipv6Only = (hosts: readonly number[]): Network => ({
  router: [`ip address add 2001:db8::1/64 nodad dev ${bridgeName}`],
  machines: hosts.map((host) => {
    const address = `2001:db8::${host}`
    return { address, publicAddress: address, commands: uplink(address, '2001:db8::1') }
  }),
})

/** A cloud's private network: the router translates each machine's address to an outer one, also between machines. */
function oneToOneNat(hosts: readonly number[]): Network {
  const inward = hosts.map((host) => `ip daddr 203.0.113.${host} dnat to 172.30.0.${host}`)
  const outward = hosts.map((host) => `ip saddr 172.30.0.${host} snat to 203.0.113.${host}`)
  return {
    router: [
      ...forwarding,
      `ip address add 203.0.113.1/24 dev ${bridgeName}`,
      chain('nat', 'prerouting', -100, inward),
      chain('nat', 'output', -100, inward),
      chain('nat', 'postrouting', 100, outward),
    ],
    machines: hosts.map((host) => ({ ...onBridge(`172.30.0.${host}`), publicAddress: `203.0.113.${host}` })),
  }
}

const withFloatingAddress = (hosts: readonly number[]): Network => ({
  router: [...forwarding, `ip route add ${floatingAddress} via 172.30.0.11`],
  machines: hosts.map((host) => {
    const machine = onBridge(`172.30.0.${host}`)
    const isHolder = `${onRouter} ip route show ${floatingAddress} via ${machine.address} | grep -q .`
    const take = `sh -c 'if ${isHolder}; then ip address replace ${floatingAddress}/32 dev host0; fi'`
    return { ...machine, commands: [...machine.commands, take] }
  }),
})

/** Takes the floating address from the machine that has it, and gives it to `to`, which must be up. */
export async function moveFloatingAddress(lab: Lab, to: string): Promise<void> {
  for (const { name, address, condition } of (await lab.status()).machines) {
    if (name === to) {
      await lab.run(name, ['ip', 'address', 'replace', `${floatingAddress}/32`, 'dev', 'host0'])
      await runInNetwork(lab.names, 'ip', ['route', 'replace', floatingAddress, 'via', address])
    } else if (condition !== 'down') {
      await lab.run(name, ['ip', 'address', 'flush', 'dev', 'host0', 'to', floatingAddress])
    }
  }
}

/**
 * The places of docs/several-places.md. The last machine is at home behind a masquerading router, the one before it is
 * at a second provider, and the others share a data centre. They have WireGuard's programs from the host, and get their
 * `address` when that guide is typed.
 */
const threeSites = (hosts: readonly number[]): Network => ({
  isPrivate: true,
  router: [
    ...forwarding,
    ...['198.51.100.1', '203.0.113.1', '192.168.1.1', '192.0.2.1'].map(
      (address) => `ip address add ${address}/24 dev ${bridgeName}`,
    ),
    chain('nat', 'postrouting', 100, ['ip saddr 192.168.1.0/24 ip daddr != 192.168.1.0/24 snat to 192.0.2.1 random']),
    chain('filter', 'forward', 0, ['ip daddr 192.168.1.0/24 ct state != { established, related } drop']),
  ],
  machines: hosts.map((host, index) => {
    const site = ['192.168.1', '203.0.113'][hosts.length - 1 - index] ?? '198.51.100'
    return {
      address: `10.0.0.${host}`,
      ...(index < hosts.length - 1 && { publicAddress: `${site}.${host}` }),
      commands: uplink(`${site}.${host}`, `${site}.1`),
    }
  }),
  binds: ['bin/wg', 'bin/wg-quick', 'bin/wireguard-go', 'lib/systemd/system/wg-quick@.service'].map((file) => ({
    from: `/usr/${file}`,
    to: `/usr/${file}`,
  })),
})

const shapes = {
  flat,
  'two-interfaces': twoInterfaces,
  'ipv6-only': ipv6Only,
  nat: oneToOneNat,
  'floating-address': withFloatingAddress,
  mesh: threeSites,
} as const

export type NetworkShape = keyof typeof shapes

/** The network of `count` machines. In every shape, the addresses of m1 end with 11, those of m2 with 12, and so on. */
export const describeNetwork = (shape: NetworkShape, count: number): Network =>
  shapes[shape](Array.from({ length: count }, (_, index) => index + 11))
