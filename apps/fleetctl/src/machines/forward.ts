/** Standard input to a socket, and what it says to standard output: how `--tunnel` of a fleetctl elsewhere reaches fleetd. */
import { once } from 'node:events'
import { connect } from 'node:net'
import type { Readable, Writable } from 'node:stream'

/** Over as soon as one direction has ended. @throws what the system says when nobody listens there */
export async function forward(path: string, input: Readable, output: Writable, signal: AbortSignal): Promise<void> {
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
