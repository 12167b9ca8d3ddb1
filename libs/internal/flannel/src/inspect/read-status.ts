/** Reads the status of a machine without a running service, from the store and the kernel. */

import { excerpt, isClusterError } from '@cluster/prelude'
import { formatNet4 } from '@cluster/subnet/internal'
import { validateExternalInterface } from '../await-start.ts'
import { createBackend } from '../backends/create-backend.ts'
import type { ExternalInterface } from '../external.ts'
import { expiresInSeconds } from '../leases/lease-cache.ts'
import { planKernelChanges } from './overlay.ts'
import {
  findOwnLease,
  type ReadOverlayOptions,
  readNetworkFromStore,
  requireConfig,
  type StoredNetworkSnapshot,
} from './read-network.ts'
import { observeOverlay } from './read-overlay.ts'
import { describeInvalidLeaseKeys, externalInterfaceStatus, peerStatus } from './service-status.ts'
import type { FlannelStatus } from './status.ts'

/**
 * Reads the current leases and kernel state. The phase is always `stopped` and `ready` is false, because no service
 * renews the lease. Changes nothing.
 * @throws FlannelError `flannel/unknown-backend`; KvError; or an error of the kernel port
 */
export async function readStatus(options: ReadOverlayOptions, signal: AbortSignal): Promise<FlannelStatus> {
  const [reading, link] = await Promise.all([readNetworkFromStore(options, signal), findLink(options, signal)])
  const { leaseCache, finding, keyspace } = reading
  const known =
    finding.kind === 'config' && link.external !== undefined
      ? await machineFields(options, reading, link.external, signal)
      : { problems: [] }
  return {
    phase: 'stopped',
    ready: false,
    name: options.name,
    ...(finding.kind === 'config'
      ? { network: formatNet4(finding.config.network), backend: excerpt(finding.config.backendType) }
      : {}),
    store: { reachable: true },
    kernel: { repairs: 0, failures: [] },
    peers: [],
    ...known,
    problems: [
      ...link.problems,
      ...(finding.kind === 'config' ? [] : [`${keyspace.config}: ${finding.problem}`]),
      ...known.problems,
      ...describeInvalidLeaseKeys(leaseCache),
    ],
  }
}

type Found = { readonly external?: ExternalInterface; readonly problems: readonly string[] }

/** A missing external interface is reported as a problem in the status, not thrown. */
async function findLink({ findExternal }: ReadOverlayOptions, signal: AbortSignal): Promise<Found> {
  try {
    return { external: validateExternalInterface(await findExternal(signal)), problems: [] }
  } catch (error) {
    if (!isClusterError(error)) throw error
    return { problems: [error.message] }
  }
}

async function machineFields(
  options: ReadOverlayOptions,
  reading: StoredNetworkSnapshot,
  external: ExternalInterface,
  signal: AbortSignal,
): Promise<Partial<FlannelStatus> & Pick<FlannelStatus, 'problems'>> {
  const { keyspace, atMs } = reading
  const link = externalInterfaceStatus(external, createBackend(requireConfig(reading)))
  const local = findOwnLease(reading, external)
  if (local === undefined) return { ...link, problems: [`no lease belongs to ${external.publicIp}`] }
  const { lease, own } = local
  const overlay = await observeOverlay(options, reading, local, signal)
  const changes = planKernelChanges(overlay).lines.length
  const present = overlay.observed.links.find(({ name }) => name === overlay.local.device)
  return {
    ...link,
    device: present?.name,
    lease: {
      subnet: formatNet4(own),
      key: `${keyspace.subnets}/${lease.key}`,
      expiresInSeconds: expiresInSeconds(lease, atMs),
    },
    kernel: { lastLookSeconds: 0, repairs: 0, failures: [] },
    peers: overlay.decisions.map((decision) => peerStatus(decision, atMs)),
    problems:
      changes === 0 ? [] : [`the kernel does not match the leases: ${changes} changes needed, see flanneld plan`],
  }
}
