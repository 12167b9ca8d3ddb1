/** Sends lines of JSON over a Unix socket, also if the socket's path is longer than the kernel allows. */
import { closeSync, openSync } from 'node:fs'
import type { Socket } from 'node:net'
import { join } from 'node:path'
import { messageLengthMax } from './wire.ts'

/** The name of the supervisor's socket in the manager's directory. */
const socketName = 'supervisor.sock'

/** The longest socket path that fits into sockaddr_un, without the final NUL. @see unix(7) */
const socketPathBytesMax = 107

/** A path for `bind` or `connect` that stays valid until `close` is called. */
export type UnixSocketPathHandle = { readonly path: string; readonly close: () => void }

/** Returns the socket's path. One that is too long for sockaddr_un is shortened through /proc/self/fd. */
export function openSocketPath(directory: string): UnixSocketPathHandle {
  const path = join(directory, socketName)
  if (Buffer.byteLength(path) <= socketPathBytesMax) return { path, close: () => undefined }
  const descriptor = openSync(directory, 'r')
  return { path: `/proc/self/fd/${descriptor}/${socketName}`, close: () => closeSync(descriptor) }
}

/** Calls `onLine` for each line. Disconnects a peer whose line exceeds the length limit. */
export function readLines(socket: Socket, onLine: (line: string) => void): void {
  let pieces: string[] = []
  let length = 0
  socket.setEncoding('utf8')
  socket.on('data', (text: string) => {
    const [first = '', ...others] = text.split('\n')
    pieces.push(first)
    length += first.length
    for (const next of others) {
      onLine(pieces.join(''))
      pieces = [next]
      length = next.length
    }
    if (length > messageLengthMax) socket.destroy()
  })
}

export const writeLine = (socket: Socket, message: unknown): void => {
  if (!socket.destroyed) socket.write(`${JSON.stringify(message)}\n`)
}
