/** Prevents two daemons from sharing a subnet file: they would overwrite each other's file, lease and kernel state. */

import { createHttpClient } from '@cluster/http'
import { isDaemonAbsent } from './ask-daemon.ts'
import type { NetworkSubnetFile } from './config.ts'
import { FlanneldError } from './errors.ts'
import { controlSocketPath } from './socket-path.ts'

/**
 * Checks whether another daemon listens on the socket next to our subnet file. A stale socket of a killed daemon is
 * ignored.
 *
 * @throws FlanneldError `flanneld/already-running`
 */
export async function refuseSecondDaemon(networks: readonly NetworkSubnetFile[]): Promise<void> {
  const path = controlSocketPath(networks)
  if (!(await isServed(path))) return
  throw new FlanneldError('flanneld/already-running', `another flanneld answers at ${path}`, {
    hint: 'stop it first, or give each one its own --etcd-prefix and --subnet-file',
  })
}

/** An accepted connection means that a daemon is running, even if it is too busy to answer. */
async function isServed(socketPath: string): Promise<boolean> {
  await using client = createHttpClient()
  try {
    const { body } = await client.fetch({ url: 'http://flanneld/v1/status', socketPath, timeToHeadersMs: 2000 })
    for await (const _ of body) break
    return true
  } catch (error) {
    return !isDaemonAbsent(error)
  }
}
