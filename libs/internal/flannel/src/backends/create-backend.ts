/** Selects the backend by `Backend.Type` of the network configuration. */
import type { NetworkConfig } from '@cluster/subnet'
import { parseBackendOptions } from '@cluster/subnet/internal'
import { match } from 'ts-pattern'
import { FlannelError } from '../errors.ts'
import { createAllocBackend } from './alloc.ts'
import type { Backend } from './backend.ts'
import { createHostGwBackend } from './host-gw.ts'
import { createUdpBackend } from './udp.ts'
import { createVxlanBackend } from './vxlan.ts'

/**
 * The backend of this configuration.
 *
 * @throws FlannelError `flannel/unknown-backend` for a type or option that does not exist here
 */
export function createBackend(config: NetworkConfig): Backend {
  const options = parseBackendOptions(config)
  if (!options.ok)
    throw new FlannelError('flannel/unknown-backend', options.error.message, { hint: options.error.hint })
  return match(options.value)
    .with({ type: 'vxlan' }, createVxlanBackend)
    .with({ type: 'host-gw' }, createHostGwBackend)
    .with({ type: 'udp' }, createUdpBackend)
    .with({ type: 'alloc' }, createAllocBackend)
    .exhaustive()
}
