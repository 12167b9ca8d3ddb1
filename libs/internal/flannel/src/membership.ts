/** This machine's membership in a network: the kernel objects it owns and the attributes it publishes. Pure. */

import type { NetworkState, OwnedDevice, OwnershipRules } from '@cluster/net-state'
import { routeProtocol } from '@cluster/net-state'
import { type LeaseAttributes, type NetworkConfig, parseIp4 } from '@cluster/subnet'
import { formatNet4, type Keyspace, toIp4 } from '@cluster/subnet/internal'
import type { Backend } from './backends/backend.ts'
import type { FlannelEvents } from './events.ts'
import type { ExternalInterface } from './external.ts'
import { networkDeviceAlias } from './kernel/device-alias.ts'
import type { NetworkWatchCache } from './leases/network-view.ts'
import type { FlannelDependencies } from './options.ts'
import type { ResolvedFlannelConfig } from './settings.ts'

/** The dependencies (store, kernel, clock) and settings that all parts of one network's service share. */
export type OverlayDeps = Omit<FlannelDependencies, 'config'> & {
  readonly settings: ResolvedFlannelConfig
  readonly keyspace: Keyspace
  readonly view: NetworkWatchCache
  readonly events: FlannelEvents
}

/** `OverlayDeps` plus the results of joining a network, such as its configuration. Constant while the service runs. */
export type JoinedNetworkContext = OverlayDeps & {
  readonly config: NetworkConfig
  readonly backend: Backend
  /** The tunnel device's hardware address, where it has one. */
  readonly mac?: string | undefined
  /** Networks of earlier runs, whose routes and rules must be removed. */
  readonly formerNetworks: readonly string[]
  /** Devices of earlier runs with another backend or VNI, which must be removed. */
  readonly formerDevices: readonly string[]
  /** The original flanneld ran here last, so its routes must be adopted. */
  readonly takesOver: boolean
}

/** The kernel objects that this network may change or delete. */
export function kernelObjectOwnership(
  basis: Omit<JoinedNetworkContext, keyof OverlayDeps> & Pick<JoinedNetworkContext, 'keyspace'>,
  external: ExternalInterface,
  tunDevice?: string,
): OwnershipRules {
  const { config, backend, keyspace, formerNetworks, formerDevices, takesOver } = basis
  const devices: OwnedDevice[] = []
  if (backend.device !== undefined) devices.push({ name: backend.device, kind: 'vxlan' })
  if (tunDevice !== undefined) devices.push({ name: tunDevice, kind: 'tun' })
  for (const name of formerDevices) devices.push({ name, kind: 'vxlan' })
  return {
    devices,
    networks: [formatNet4(config.network), ...formerNetworks],
    routeProtocol,
    ...(takesOver ? { adoptedProtocols: ['boot'] } : {}),
    mark: networkDeviceAlias(keyspace),
    underlay: external.device,
  }
}

/** This network's vxlan devices that are left over from another backend or VNI. */
export const findStaleVxlanDevices = (
  { links }: NetworkState,
  keyspace: Keyspace,
  backend: Backend,
): readonly string[] =>
  links
    .filter(
      ({ name, kind, alias }) => kind === 'vxlan' && alias === networkDeviceAlias(keyspace) && name !== backend.device,
    )
    .map(({ name }) => name)

/** The attributes that this machine publishes in its lease. */
export function buildLeaseAttributes(
  { backend, mac }: JoinedNetworkContext,
  { publicIp }: ExternalInterface,
): LeaseAttributes {
  return { publicIp: parseIp4(publicIp) ?? toIp4(0), backendType: backend.leaseType, backendData: backend.data?.(mac) }
}
