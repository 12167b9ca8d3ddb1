/** The path of the control socket, which the daemon and its commands must agree on. */

import { dirname, resolve } from 'node:path'
import { defaultSubnetFile } from '@cluster/subnet/internal'
import type { NetworkSubnetFile } from './config.ts'

/**
 * The socket is next to the subnet file, so that two daemons on one machine get different sockets:
 * `/run/flannel/subnet.env` → `/run/flannel/subnet.sock`. With several networks, it is `flanneld.sock` in their
 * directory.
 */
export function controlSocketPath(networks: readonly NetworkSubnetFile[]): string {
  const [first] = networks
  const file = first?.subnetFile ?? defaultSubnetFile
  return resolve(first?.name === undefined ? `${file.replace(/\.env$/, '')}.sock` : `${dirname(file)}/flanneld.sock`)
}
