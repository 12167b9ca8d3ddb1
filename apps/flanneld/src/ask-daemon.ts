/** The client of the control socket of the flanneld on this machine. */

import { createHttpClient, readJson } from '@cluster/http'
import { isClusterError } from '@cluster/prelude'
import * as v from 'valibot'
import type { NetworkSubnetFile } from './config.ts'
import { FlanneldError } from './errors.ts'
import { controlSocketPath } from './socket-path.ts'

/** Whether a daemon answers on the control socket. */
export async function isDaemonRunning(networks: readonly NetworkSubnetFile[], signal: AbortSignal): Promise<boolean> {
  try {
    await queryDaemon(networks, '/v1/status', signal)
    return true
  } catch (error) {
    if (isClusterError(error, 'flanneld/not-running')) return false
    throw error
  }
}

/**
 * Sends a GET request to the daemon and returns the parsed JSON.
 *
 * @throws FlanneldError `flanneld/not-running`, `flanneld/no-permission`, `flanneld/bad-answer`
 */
export async function queryDaemon(
  networks: readonly NetworkSubnetFile[],
  path: string,
  signal: AbortSignal,
): Promise<unknown> {
  const socket = controlSocketPath(networks)
  await using client = createHttpClient()
  try {
    const response = await client.fetch({ url: `http://flanneld${path}`, socketPath: socket, signal })
    const answer = await readJson(response.body, { sizeBytesMax: 64 * 1024 * 1024 })
    if (response.status === 200) return answer
    throw refusal(answer, response.status)
  } catch (cause) {
    if (isClusterError(cause, 'http/permission-denied')) {
      const hint = 'run this as root'
      throw new FlanneldError('flanneld/no-permission', `only root can ask the flanneld at ${socket}`, { hint, cause })
    }
    if (!isDaemonAbsent(cause)) throw cause
    const hint = 'start it, or name its subnet file with --subnet-file: the socket is in the same directory'
    throw new FlanneldError('flanneld/not-running', `no flanneld answers at ${socket}`, { hint, cause })
  }
}

/** Whether a request failed because no daemon listens: the socket is missing, or was left behind by a killed daemon. */
export const isDaemonAbsent = (error: unknown): boolean =>
  isClusterError(error, 'http/no-such-socket') || isClusterError(error, 'http/connection-refused')

const errorSchema = v.object({ message: v.string(), hint: v.optional(v.string()) })

function refusal(answer: unknown, status: number): FlanneldError {
  const { message, hint } = v.is(errorSchema, answer) ? answer : { message: `flanneld answered with status ${status}` }
  return new FlanneldError('flanneld/bad-answer', message, { hint })
}
