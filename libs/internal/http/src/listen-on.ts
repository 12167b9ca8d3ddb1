/** Binds a server to a TCP port, a unix socket or a socket from systemd. */

import { chmod, lstat, stat, unlink } from 'node:fs/promises'
import { connect, type Server } from 'node:net'
import { dirname } from 'node:path'
import { isMainThread } from 'node:worker_threads'
import type { Logger } from '@cluster/prelude'
import { type ListenAddress, renderListenAddress } from './address.ts'
import { HttpError, systemErrorCode, toHttpError } from './errors.ts'

/**
 * Starts listening. A stale unix socket file is replaced.
 *
 * @throws HttpError `http/address-in-use`, `http/permission-denied`, `http/unreachable`, `http/failed`
 */
export async function listenOn(server: Server, listen: ListenAddress): Promise<void> {
  const place = renderListenAddress(listen)
  try {
    await tryListen(server, listen)
  } catch (error) {
    if (listen.kind !== 'unix' || systemErrorCode(error) !== 'EADDRINUSE') throw toHttpError(error, place)
    await removeStaleSocket(listen.path)
    await tryListen(server, listen).catch((again) => {
      throw toHttpError(again, place)
    })
  }
  if (listen.kind === 'unix') await chmod(listen.path, await socketMode(listen))
}

async function socketMode({ path, mode = 0o660 }: Extract<ListenAddress, { kind: 'unix' }>): Promise<number> {
  if (mode !== 'as-directory') return mode
  return ((await stat(dirname(path))).mode & 0o007) === 0 ? 0o666 : 0o660
}

/** Like `listenOn`, and returns the bound address. From then on, errors of the server are logged. */
export async function startListening(server: Server, listen: ListenAddress, log: Logger): Promise<ListenAddress> {
  await listenOn(server, listen)
  // An accept error, such as running out of file descriptors, loses that connection but must not crash the daemon.
  const address = renderListenAddress(listen)
  server.on('error', (error) => log.error('listener failed', { address, reason: error.message }))
  return boundAddress(server, listen)
}

/**
 * The accept backlog; 4096 is the kernel's default maximum. With Node's 511, the kernel drops connections when
 * thousands of clients reconnect after a restart, and they retry only after 1, 3, 7 and 15 s.
 */
const backlog = 4096

function tryListen(server: Server, listen: ListenAddress): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', reject)
    server.once('listening', () => {
      server.off('error', reject)
      resolve()
    })
    if (listen.kind === 'tcp') server.listen({ host: listen.host, port: listen.port, backlog })
    else if (listen.kind === 'unix') listenOwnerOnly(server, listen.path)
    else server.listen({ fd: listen.fd })
  })
}

/** Creates the unix socket with mode 0600, so that other users cannot connect before its final mode is set. */
function listenOwnerOnly(server: Server, path: string): void {
  // Worker threads share the process's umask, and cannot change it.
  const mask = isMainThread ? process.umask(0o177) : undefined
  try {
    // `listen` binds a unix socket synchronously, so the umask can be restored right after it.
    server.listen({ path, backlog })
  } finally {
    if (mask !== undefined) process.umask(mask)
  }
}

async function removeStaleSocket(path: string): Promise<void> {
  const found = await lstat(path)
  if (!found.isSocket()) {
    throw new HttpError('http/address-in-use', `${path} exists and is not a socket`, {
      hint: 'move it away, or choose another path',
    })
  }
  if (await isSocketInUse(path)) {
    throw new HttpError('http/address-in-use', `another process listens on ${path}`, {
      hint: 'stop it, or choose another path',
    })
  }
  await unlink(path)
}

const isSocketInUse = (path: string): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect({ path })
    socket.once('connect', () => {
      socket.destroy()
      resolve(true)
    })
    // Only ECONNREFUSED proves that the socket is stale. With another error (a full backlog, no permission), a server
    // may be running.
    socket.once('error', (error) => resolve(systemErrorCode(error) !== 'ECONNREFUSED'))
  })

/**
 * The address that a server is bound to, with the actual port if port 0 was requested. An inherited TCP socket becomes
 * `tcp`. An inherited unix socket stays `fd`, because Node does not know its path.
 */
export function boundAddress(server: Server, listen: ListenAddress): ListenAddress {
  const bound = server.address()
  if (bound === null) return listen
  if (typeof bound === 'string') return listen.kind === 'unix' ? listen : { kind: 'unix', path: bound }
  return { kind: 'tcp', host: bound.address, port: bound.port }
}

/** The base URL for clients on this machine, or `unix://PATH` for a unix socket. */
export function listenerBaseUrl(address: ListenAddress, isTls: boolean): string {
  if (address.kind !== 'tcp') return renderListenAddress(address)
  const host = address.host === '0.0.0.0' ? '127.0.0.1' : address.host === '::' ? '::1' : address.host
  return `${isTls ? 'https' : 'http'}://${host.includes(':') ? `[${host}]` : host}:${address.port}`
}
