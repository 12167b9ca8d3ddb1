/** Creates the vxlan device before acquiring the lease, which contains its MAC address. A matching device is kept. */

import {
  diffNetworkState,
  emptyNetworkState,
  type Kernel,
  type NetworkState,
  type OwnershipRules,
} from '@cluster/net-state'
import type { Random } from '@cluster/prelude'
import { FlannelError } from '../errors.ts'
import type { ExternalInterface } from '../external.ts'
import { type JoinedNetworkContext, kernelObjectOwnership } from '../membership.ts'
import { describeOwnershipConflict } from './kernel-reconciler.ts'

/** A metric that no real route has, so that the route which `checkNetAdmin` deletes as a test never exists. */
const unusedMetric = 4_000_000_156

/**
 * @returns the device's hardware address; `undefined` for a backend without such a device
 * @throws FlannelError `flannel/foreign-device`, `flannel/kernel-refused`
 */
export async function prepareVxlanDevice(
  membership: JoinedNetworkContext,
  external: ExternalInterface,
  state: NetworkState,
  signal: AbortSignal,
): Promise<string | undefined> {
  const { kernel, backend, random } = membership
  const ownership = kernelObjectOwnership(membership, external)
  if (backend.type === 'alloc') return undefined
  if (backend.link === undefined) {
    await checkNetAdmin(kernel, ownership, signal)
    return undefined
  }
  const there = state.links.find(({ name }) => name === backend.device)
  // Keep the MAC address across restarts and when the device is recreated, so that peers need no update.
  const existing = there?.kind === 'vxlan' ? there.mac : undefined
  const mac = existing === undefined || isMacClaimed(membership, existing, external) ? randomMac(random) : existing
  // A new device stays down, with its port closed, until the filter rules are written.
  const link = { ...backend.link(external, mac), up: there?.up ?? false }
  const plan = diffNetworkState({ ...emptyNetworkState, links: [link] }, state, ownership)
  const foreign = plan.refusals.find(({ kind }) => kind === 'foreign-device')
  if (foreign !== undefined) {
    const [what, why] = describeOwnershipConflict(foreign)
    throw new FlannelError('flannel/foreign-device', `${what} is not ours: ${why}`, {
      hint: `remove it (ip link delete ${backend.device}), or choose another VNI in the network configuration`,
    })
  }
  // Run only the link commands: the previous run's addresses and routes must stay until the leases have been read.
  const commands = plan.commands.filter(({ kind }) => /^(add|set|delete)-link$/.test(kind))
  if (commands.length === 0) await checkNetAdmin(kernel, ownership, signal)
  const [failure] = commands.length === 0 ? [] : await kernel.apply(commands, signal)
  if (failure === undefined) return mac
  throw new FlannelError('flannel/kernel-refused', `the kernel refuses to create ${backend.device}: ${failure.text}`, {
    hint: failure.hint ?? 'flanneld needs CAP_NET_ADMIN, and a kernel with vxlan',
  })
}

/**
 * Whether the oldest lease with this MAC address has another public IP, to which peers would then send this machine's
 * traffic. That lease may be this machine's own, from before its address changed.
 */
function isMacClaimed({ view, backend }: JoinedNetworkContext, mac: string, { publicIp }: ExternalInterface): boolean {
  const claims = [...view.leaseCache.leases.values()].filter(({ attributes }) => {
    const data = backend.read(attributes)
    return data.kind === 'usable' && data.mac === mac
  })
  const [oldest] = claims.toSorted((one, other) => one.createdRevision - other.createdRevision)
  return oldest !== undefined && oldest.publicIpText !== publicIp
}

/**
 * Checks for CAP_NET_ADMIN by deleting a route that does not exist. Without that capability, the service must not
 * acquire a lease or write a subnet file.
 */
async function checkNetAdmin(kernel: Kernel, { networks, routeProtocol }: OwnershipRules, signal: AbortSignal) {
  const destination = `${networks[0]?.split('/')[0]}/32`
  const route = { destination, protocol: routeProtocol, metric: unusedMetric }
  const [failure] = await kernel.apply([{ kind: 'delete-route', route }], signal)
  if (failure?.reason !== 'no-permission') return
  throw new FlannelError('flannel/kernel-refused', `the kernel refuses all changes: ${failure.text}`, {
    hint: failure.hint ?? 'flanneld needs CAP_NET_ADMIN',
  })
}

/** A locally administered unicast address. */
function randomMac(random: Random): string {
  const bytes = Array.from({ length: 6 }, () => Math.floor(random.next() * 256))
  const first = ((bytes[0] ?? 0) & 0xfe) | 0x02
  return [first, ...bytes.slice(1)].map((byte) => byte.toString(16).padStart(2, '0')).join(':')
}
