/**
 * Lets connections take turns at Node's HTTP parser. Node parses all input of all ready connections in one turn of the
 * event loop, and 200 connections with pipelined requests or one-byte chunks then keep the thread for seconds.
 */
import type { Socket } from 'node:net'

/** The input of one turn. At worst it has 700 chunks or 150 requests, which take about 10 ms. */
const pieceBytes = 4096
/** After this time, the event loop runs its timers and other connections. */
const sliceMs = 2

/** The turns of all listeners of this thread, in order. */
const queue = new Set<() => void>()
let isScheduled = false

/**
 * Passes the input of a connection on in pieces, one for each turn. The socket stops reading while it has input left.
 * Call it after the HTTP server has taken the socket.
 */
export function readInTurns(socket: Socket): void {
  const push = socket.push.bind(socket)
  const read = socket._read.bind(socket)
  /** `null` is the end of the stream. */
  const input: (Buffer | null)[] = []
  const takeTurn = (): void => {
    const chunk = input.shift()
    if (chunk === undefined || socket.destroyed) return
    if (chunk !== null && chunk.length > pieceBytes) input.unshift(chunk.subarray(pieceBytes))
    push(chunk?.subarray(0, pieceBytes) ?? null)
  }
  socket.push = (chunk: Buffer | null) => {
    input.push(chunk)
    schedule(takeTurn)
    return false
  }
  socket._read = (size) => (input.length > 0 ? schedule(takeTurn) : read(size))
  // The parser reads from the socket's handle, past the stream, unless the stream has another listener for its data.
  socket.on('data', () => undefined)
}

function schedule(turn: () => void): void {
  queue.add(turn)
  if (!isScheduled) setImmediate(runSlice)
  isScheduled = true
}

async function runSlice(): Promise<void> {
  const endMs = performance.now() + sliceMs
  for (const turn of queue) {
    queue.delete(turn)
    turn()
    // The promises that the turn has settled, such as those of a request's handler, are part of its cost.
    await new Promise((resolve) => process.nextTick(resolve))
    if (performance.now() >= endMs) break
  }
  isScheduled = queue.size > 0
  if (isScheduled) setImmediate(runSlice)
}
