/** Sets up the overlay lab for benchmarks. */
import { join } from 'node:path'
import { type HostNumber, missingForOverlay, type OverlayLab, openOverlayLab } from '@cluster/lab/overlay'
import { BenchError } from '../errors.ts'

export type BackendName = 'vxlan' | 'host-gw'

export const backendNames: readonly BackendName[] = ['vxlan', 'host-gw']

/** Opens a lab with the given hosts and a store; flanneld is not started. Error: `bench/no-namespaces`. */
export function openLab(root: string, hosts: readonly HostNumber[]): Promise<OverlayLab> {
  const obstacles = missingForOverlay()
  if (obstacles.length > 0) {
    throw new BenchError('bench/no-namespaces', 'the overlay lab cannot run here', { hint: obstacles.join('; ') })
  }
  return openOverlayLab({
    hosts,
    programs: { flanneld: join(root, 'apps/flanneld/dist/flanneld.cjs'), kvd: join(root, 'apps/kvd/dist/kvd.cjs') },
  })
}
