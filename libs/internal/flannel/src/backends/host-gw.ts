/** host-gw backend: peers on the same link are the gateways. No tunnel, full MTU. docs/rules/flannel.md §7.3 */
import { emptyNetworkState } from '@cluster/net-state'
import type { Backend } from './backend.ts'

/** The host-gw backend. */
export function createHostGwBackend(): Backend {
  return {
    type: 'host-gw',
    leaseType: 'host-gw',
    tunnel: undefined,
    mtu: (linkMtu) => linkMtu,
    problemWith: ({ publicIp, interfaceAddress }) =>
      publicIp === interfaceAddress
        ? undefined
        : { message: behindNat, hint: `remove --public-ip ${publicIp}, or set Backend.Type to vxlan or udp` },
    read: ({ backendType }) =>
      backendType === 'host-gw'
        ? { kind: 'usable' }
        : { kind: 'unusable', cause: 'backend', reason: `ignoring non-host-gw subnet: type=${backendType}` },
    direct: (_, external) => external.device,
    desired: (_, peers) => ({
      ...emptyNetworkState,
      routes: peers.flatMap(({ subnet, publicIp, direct }) =>
        direct === undefined ? [] : [{ destination: subnet, gateway: publicIp, device: direct }],
      ),
    }),
  }
}

const behindNat =
  "your PublicIP differs from interface IP, meaning that probably you're on a NAT, which is not supported by host-gw backend"
