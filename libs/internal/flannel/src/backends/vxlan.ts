/**
 * The vxlan backend: the kernel's VXLAN device reaches each peer through a route, a neighbour entry and an FDB entry.
 * docs/rules/flannel.md §7.2
 */
import { emptyNetworkState, type ForwardingEntry, type Link, type NetworkState } from '@cluster/net-state'
import type { JsonValue } from '@cluster/prelude'
import type { VxlanOptions } from '@cluster/subnet/internal'
import { formatIp4, readBackendField, readVtepMac } from '@cluster/subnet/internal'
import type { ExternalInterface } from '../external.ts'
import type { Backend, Peer, PeerBackendDataResult } from './backend.ts'

/** The outer IPv4, UDP and VXLAN headers and the inner Ethernet header. */
const overheadBytes = 50
/** Linux's default VXLAN port. IANA's 4789 would not interoperate with other flannel releases. */
const kernelPort = 8472

/** The vxlan backend. With `DirectRouting`, peers on the same link get plain routes. */
export function createVxlanBackend(options: VxlanOptions): Backend {
  const { vni, gbp, learning, directRouting } = options
  const port = options.port === 0 ? kernelPort : options.port
  const device = `flannel.${vni}`
  const mtu = (linkMtu: number): number => (options.mtu ?? linkMtu) - overheadBytes

  const link = (external: ExternalInterface, mac: string | undefined): Link => ({
    name: device,
    kind: 'vxlan',
    mtu: mtu(external.mtu),
    up: true,
    mac,
    vxlan: { vni, underlay: external.device, local: external.interfaceAddress, port, learning, gbp },
  })

  return {
    type: 'vxlan',
    leaseType: 'vxlan',
    device,
    tunnel: { port, vni },
    mtu,
    data: (mac) => (mac === undefined ? undefined : { VtepMAC: mac }),
    link,
    read: ({ backendType, backendData }) =>
      backendType === 'vxlan'
        ? readVtep(backendData, vni)
        : { kind: 'unusable', cause: 'backend', reason: `ignoring non-vxlan subnet: type=${backendType}` },
    direct: (publicIp, _, linkTo) => (directRouting ? linkTo(publicIp) : undefined),
    desired: (localNode, peers) => ({
      ...peerState(device, peers),
      links: [link(localNode.external, localNode.mac)],
      addresses: [{ device, address: `${formatIp4(localNode.own.ip)}/32` }],
    }),
  }
}

function peerState(device: string, peers: readonly Peer[]): NetworkState {
  const forwarding = new Map<string, ForwardingEntry>()
  const state = {
    ...emptyNetworkState,
    routes: [...emptyNetworkState.routes],
    neighbours: [...emptyNetworkState.neighbours],
  }
  for (const { subnet, gateway, publicIp, mac, direct } of peers) {
    if (direct !== undefined) {
      state.routes.push({ destination: subnet, gateway: publicIp, device: direct })
    } else if (mac !== undefined) {
      state.neighbours.push({ device, ip: gateway, mac })
      // Only one FDB entry for each MAC address, although a peer may hold two leases for a while.
      if (!forwarding.has(mac)) forwarding.set(mac, { device, mac, remote: publicIp })
      state.routes.push({ destination: subnet, gateway, device, onlink: true })
    }
  }
  return { ...state, forwarding: [...forwarding.values()] }
}

function readVtep(data: JsonValue | undefined, vni: number): PeerBackendDataResult {
  const mac = readVtepMac(data)
  if (mac === undefined) return { kind: 'unusable', cause: 'data', reason: 'its BackendData has no VtepMAC' }
  const theirs = readBackendField(data, 'VNI')
  if (typeof theirs === 'number' && theirs !== vni) {
    return { kind: 'unusable', cause: 'vni', reason: `it uses VNI ${theirs}, this machine ${vni}` }
  }
  return { kind: 'usable', mac }
}
