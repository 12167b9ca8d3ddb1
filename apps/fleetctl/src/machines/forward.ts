/** Pipes two streams through a Unix socket, for `fleetctl fd-forward`. */
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Readable, Writable } from 'node:stream'

/** Returns when either direction ends. @throws the system error if the connection fails */
export async function pipeThroughSocket(
  path: string,
  input: Readable,
  output: Writable,
  signal: AbortSignal,
): Promise<void> {
  const socket = connect({ path, signal })
  await once(socket, 'connect')
  const ended = Promise.race([once(socket, 'close'), once(input, 'end')])
  input.pipe(socket)
  socket.pipe(output, { end: false })
  await ended
  socket.unpipe(output)
  socket.destroySoon()
  input.unpipe(socket)
  input.pause()
}
