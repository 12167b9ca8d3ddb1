/** A dry run of a start: the kernel changes, and the subnet that the service would request. */

import { commandText, diffNetworkState, emptyNetworkState } from '@cluster/net-state'
import type { Random } from '@cluster/prelude'
import { parseIp4 } from '@cluster/subnet'
import {
  describeSubnet,
  formatNet4,
  planAllocation,
  sameSubnet,
  toLeaseListing,
  unsetIp4,
} from '@cluster/subnet/internal'
import { validateExternalInterface } from '../await-start.ts'
import { createBackend } from '../backends/create-backend.ts'
import { findNetworkOverlap } from '../peers/evaluate-lease.ts'
import { type KernelChangePlan, type OverlaySnapshot, planKernelChanges } from './overlay.ts'
import {
  type ReadOverlayOptions,
  readNetworkFromStore,
  requireConfig,
  type StoredNetworkSnapshot,
} from './read-network.ts'
import { observeOverlay } from './read-overlay.ts'

/**
 * Plans the kernel changes of a daemon start, as a dry run. Without a lease, the notes name the subnet it would
 * request.
 * @throws FlannelError `flannel/not-running` without a configuration, `flannel/unknown-backend`; KvError; or an error
 *   of `findExternal` or the kernel port
 */
export async function planDaemonStart(
  options: ReadOverlayOptions & { readonly random: Random },
  signal: AbortSignal,
): Promise<KernelChangePlan> {
  const [reading, found] = await Promise.all([readNetworkFromStore(options, signal), options.findExternal(signal)])
  const external = validateExternalInterface(found)
  const unusable = createBackend(requireConfig(reading)).problemWith?.(external)
  if (unusable !== undefined) return { lines: [], notes: [failure(unusable)] }
  const request = requestOf(reading, external.publicIp, options.random)
  if (request.kind === 'refused') return { lines: [], notes: [failure({ message: request.text })] }
  const { own, ownKey, notes } = request
  // As in a real start, an existing device keeps its MAC address, whatever the lease says.
  const overlay = await observeOverlay(options, reading, { external, own, ownKey }, signal)
  const problem = findNetworkOverlap(overlay.observed, overlay.local, options.storeAddresses?.() ?? [])
  if (problem !== undefined) return { lines: [], notes: [failure(problem)] }
  const plan = planWithNewDevice(overlay)
  return { lines: plan.lines, notes: [...notes, ...tunnelNotes(overlay), ...plan.notes] }
}

/** A start creates a missing device first, and sets it up only after it has written the filter rules. */
function planWithNewDevice(overlay: OverlaySnapshot): KernelChangePlan {
  const { local, observed, ownership } = overlay
  const link = local.backend.link?.(local.external, local.mac)
  if (link === undefined || observed.links.some(({ name }) => name === link.name)) return planKernelChanges(overlay)
  const down = { ...link, up: false, alias: ownership.mark }
  const { commands } = diffNetworkState({ ...emptyNetworkState, links: [down] }, emptyNetworkState, ownership)
  const { lines, notes } = planKernelChanges({
    ...overlay,
    observed: { ...observed, links: [...observed.links, down] },
  })
  return { lines: [...commands.map(commandText), ...lines], notes }
}

const failure = ({ message, hint }: { readonly message: string; readonly hint?: string }): string =>
  `a start would fail: ${message}${hint === undefined ? '' : ` (${hint})`}`

/** The subnet that a start would request first, with explanatory notes. */
function requestOf(reading: StoredNetworkSnapshot, publicIpText: string, random: Random) {
  const { entries, keyspace, previous } = reading
  const applicant = {
    config: requireConfig(reading),
    publicIp: parseIp4(publicIpText) ?? unsetIp4,
    previous: previous.subnet,
  }
  const { deletions, outcome } = planAllocation(applicant, toLeaseListing(entries, keyspace), random)
  if (outcome.kind === 'out-of-subnets' || outcome.kind === 'taken') {
    return { kind: 'refused', text: outcome.reason } as const
  }
  const { subnet, key } = outcome.kind === 'adopt' ? outcome.lease : outcome
  if (subnet.v4 === undefined) return { kind: 'refused', text: `${key} has no IPv4 subnet` } as const
  const isSettled = previous.subnet !== undefined && sameSubnet(subnet, previous.subnet)
  const choice = isSettled ? 'the subnet of the last run' : 'chosen at random; a start may choose another one'
  const asking = `${publicIpText} has no lease; a start would ask for ${describeSubnet(subnet)}, ${choice}`
  return {
    kind: 'asked',
    own: subnet.v4,
    ownKey: key,
    notes: [
      ...deletions.map(({ lease }) => `a start would give back ${describeSubnet(lease.subnet)}, which does not fit`),
      ...(outcome.kind === 'adopt' ? [] : [asking]),
    ],
  } as const
}

/** A note about the udp backend's TUN device: opening the tunnel creates it, so no `ip` command in the plan does. */
const tunnelNotes = ({ local: { backend, device, network } }: OverlaySnapshot): readonly string[] =>
  backend.udpPort === undefined || device !== undefined
    ? []
    : [`a start would open a tunnel device for ${formatNet4(network)}, which ends with it`]
