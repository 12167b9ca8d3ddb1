/** Plain TCP for checking a firewall: one side holds its ports open, and the other dials them. */

import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { createHandle, type Handle } from '@cluster/prelude'
import { systemErrorCode } from './errors.ts'

export type TcpProbeOptions = {
  readonly timeoutMs?: number | undefined
  readonly localAddress?: string | undefined
  readonly signal?: AbortSignal | undefined
}

/** Opens a TCP connection and closes it. Returns why that failed, such as `ECONNREFUSED`, or undefined. Never rejects. */
export async function probeTcpPort(
  host: string,
  port: number,
  options: TcpProbeOptions = {},
): Promise<string | undefined> {
  const { timeoutMs = 4000, localAddress } = options
  const socket = connect({ host, port, ...(localAddress === undefined ? {} : { localAddress }) })
  const giveUp = (): void => void socket.destroy(new Error(`no answer within ${timeoutMs / 1000} s`))
  const timer = setTimeout(giveUp, timeoutMs)
  options.signal?.addEventListener('abort', giveUp)
  try {
    await once(socket, 'connect')
    return undefined
  } catch (error) {
    return systemErrorCode(error) ?? (error instanceof Error ? error.message : String(error))
  } finally {
    clearTimeout(timer)
    options.signal?.removeEventListener('abort', giveUp)
    socket.on('error', () => undefined).destroy()
  }
}

/** Accepts and drops connections on these ports until it is closed. `failures` has the system's error code by port. */
export async function holdTcpPorts(
  host: string,
  ports: readonly number[],
): Promise<Handle & { readonly failures: ReadonlyMap<number, string> }> {
  const failures = new Map<number, string>()
  const servers = await Promise.all(
    ports.map(async (port) => {
      const server = createServer((socket) => socket.destroy()).listen(port, host)
      await once(server, 'listening').catch((error: unknown) =>
        failures.set(port, systemErrorCode(error) ?? String(error)),
      )
      return server
    }),
  )
  const close = async (): Promise<void> => {
    await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
  }
  return { failures, ...createHandle(close) }
}
