/** What a remote client needs to reach the cluster: the API address of each member, the CAs and the CRLs. */

import { readFile } from 'node:fs/promises'
import type { FleetOptions } from '@cluster/fleet'
import type { StoreMembersApi } from '@cluster/kv-server/internal'
import { siblingUrl } from '@cluster/trust'
import type { FleetdConfig } from './config.ts'

/** Returns undefined unless this machine is a member of a cluster that has its own CA. */
export function createClusterInfoReader(
  { trustDir, apiCafile, apiCrlfile }: Pick<FleetdConfig, 'trustDir' | 'apiCafile' | 'apiCrlfile'>,
  listPeers: StoreMembersApi['list'] | undefined,
): FleetOptions['clusterInfo'] {
  if (listPeers === undefined || [trustDir, apiCafile, apiCrlfile].includes('')) return undefined
  return async () => ({
    members: (await listPeers()).flatMap(({ name, peerUrls }) =>
      peerUrls.slice(0, 1).map((peerUrl) => ({ machineId: name, url: siblingUrl(peerUrl, 'peer', 'join') })),
    ),
    authorities: await readFile(apiCafile, 'utf8'),
    revocationLists: await readFile(apiCrlfile, 'utf8'),
  })
}
