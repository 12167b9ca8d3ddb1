/** Opens this machine's kernel adapter with the configured packet filter. */

import { openIprouteAdapter } from '@cluster/linux-net'
import type { Kernel } from '@cluster/net-state'
import { systemClock } from '@cluster/prelude'
import type { FlanneldConfig } from './config.ts'

/** Opens the adapter that configures kernel networking. Each overlay needs its own, to track its devices and routes. */
export const openHostKernelAdapter = ({ filter }: Pick<FlanneldConfig, 'filter'>): Promise<Kernel> =>
  openIprouteAdapter({ clock: systemClock, ...(filter === 'auto' ? {} : { filterMode: filter }) })
