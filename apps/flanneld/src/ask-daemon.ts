/** The client of the control socket of the flanneld on this machine. */
import { resolve } from 'node:path'
import { createHttpClient, readJson } from '@cluster/http'
import { isClusterError } from '@cluster/prelude'
import type { NetworkFile } from './config.ts'
import { FlanneldError } from './errors.ts'
import { socketPathOf } from './socket-path.ts'

/** Whether a daemon answers on the control socket. */
export async function isDaemonRunning(networks: readonly NetworkFile[], signal: AbortSignal): Promise<boolean> {
  try {
    await askDaemon(networks, '/v1/status', signal)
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
export async function askDaemon(networks: readonly NetworkFile[], path: string, signal: AbortSignal): Promise<unknown> {
  const socket = resolve(socketPathOf(networks))
  const client = createHttpClient()
  try {
    const response = await client.fetch({
      url: `http://flanneld${path}`,
      socketPath: socket,
      signal,
      timeToHeadersMs: 10_000,
    })
    const answer = await readJson(response.body, { sizeBytesMax: 64 * 1024 * 1024 })
    if (response.status === 200) return answer
    throw refusal(answer, response.status)
  } catch (cause) {
    if (isClusterError(cause, 'http/permission-denied')) {
      throw new FlanneldError('flanneld/no-permission', `only root can ask the flanneld at ${socket}`, {
        hint: 'run this as root',
        cause,
      })
    }
    if (!isDaemonAbsent(cause)) throw cause
    throw new FlanneldError('flanneld/not-running', `no flanneld answers at ${socket}`, {
      hint: 'start it, or name its subnet file with --subnet-file: the socket is in the same directory',
      cause,
    })
  } finally {
    await client[Symbol.asyncDispose]()
  }
}

/** Whether a request failed because no daemon listens: the socket is missing, or was left behind by a killed daemon. */
export const isDaemonAbsent = (error: unknown): boolean =>
  isClusterError(error, 'http/no-such-socket') || isClusterError(error, 'http/connection-refused')

function refusal(answer: unknown, status: number): FlanneldError {
  const [message, hint] = [fieldOf(answer, 'message'), fieldOf(answer, 'hint')]
  const options = typeof hint === 'string' ? { hint } : {}
  return new FlanneldError(
    'flanneld/bad-answer',
    typeof message === 'string' ? message : `flanneld answered with status ${status}`,
    options,
  )
}

const fieldOf = (value: unknown, name: string): unknown =>
  typeof value === 'object' && value !== null ? Object.entries(value).find(([one]) => one === name)?.[1] : undefined
