/** udp: sends packets unchanged in datagrams, through a TUN device and a process. docs/rules/flannel.md §7.1 */
import { emptyNetworkState } from '@cluster/net-state'
import type { UdpOptions } from '@cluster/subnet/internal'
import { formatIp4, formatNet4 } from '@cluster/subnet/internal'
import type { Backend } from './backend.ts'

/** The outer IPv4 and UDP headers. */
const overheadBytes = 28

/** The udp backend. The tunnel holds the peer table; the kernel has one route for the whole network. */
export function createUdpBackend({ port }: UdpOptions): Backend {
  const mtu = (linkMtu: number): number => linkMtu - overheadBytes
  return {
    type: 'udp',
    leaseType: '',
    udpPort: port,
    tunnel: { port },
    mtu,
    // Accept every lease: udp leases have no `BackendType`, so there is nothing to compare.
    read: () => ({ kind: 'usable' }),
    desired({ external, network, own, device }) {
      if (device === undefined) return emptyNetworkState
      return {
        ...emptyNetworkState,
        links: [{ name: device, kind: 'tun', mtu: mtu(external.mtu), up: true }],
        addresses: [{ device, address: `${formatIp4(own.ip)}/${network.length}` }],
        routes: [{ destination: formatNet4(network), device, scope: 'link', source: formatIp4(own.ip) }],
      }
    },
  }
}
