/**
 * Limits the work that HTTP/2 clients cause in one turn of the event loop, so that timers such as Raft's heartbeat run
 * on time. Without it, Node reads up to 2 MiB from every connection in one turn, which can be 200,000 calls each.
 */
import type { Socket } from 'node:net'

/** An HTTP/2 session reads from the socket's handle directly, so `socket.pause()` has no effect on it. */
type Handle = { readStart(): void; readStop(): void; readonly writeQueueSize: number }

const handleOf = (socket: Socket): Handle | undefined =>
  socket.destroyed ? undefined : ((socket as { _handle?: Handle | null })._handle ?? undefined)

/** About 25 ms of work. The read that exceeds it, of at most 64 KiB, is still processed to its end. */
const callsPerTurn = 512
const writeWaitMs = 50

export class ReadPacer {
  readonly #reading = new Set<Socket>()
  /** The first is the next to read again. */
  readonly #stopped = new Set<Socket>()
  #spent = 0
  #isTurnPlanned = false

  /** Paces a connection until it closes. `charge` records work that it has caused, in units of one small call. */
  add(socket: Socket): { readonly charge: (calls: number) => void } {
    this.#reading.add(socket)
    socket.once('close', () => {
      this.#reading.delete(socket)
      this.#stopped.delete(socket)
    })
    return { charge: (calls) => this.#charge(socket, calls) }
  }

  #charge(socket: Socket, calls: number): void {
    this.#planTurn()
    this.#spent += calls
    if (this.#spent <= callsPerTurn) return
    // All connections stop, because many of them may have a burst waiting. The one that exceeded the limit goes last.
    for (const other of this.#reading) this.#stop(other)
    this.#stop(socket)
  }

  #stop(socket: Socket): void {
    this.#reading.delete(socket)
    this.#stopped.delete(socket)
    const handle = handleOf(socket)
    if (handle === undefined) return
    handle.readStop()
    this.#stopped.add(socket)
  }

  #planTurn(): void {
    if (this.#isTurnPlanned) return
    this.#isTurnPlanned = true
    setImmediate(() => {
      this.#isTurnPlanned = false
      this.#spent = 0
      const [next] = this.#stopped
      if (next === undefined) return
      this.#stopped.delete(next)
      this.#resume(next)
      this.#planTurn()
    })
  }

  #resume(socket: Socket): void {
    const handle = handleOf(socket)
    if (handle === undefined) return
    if (handle.writeQueueSize === 0) {
      this.#reading.add(socket)
      handle.readStart()
      return
    }
    // Node does not read from a client that is not reading, and that must stay so.
    setTimeout(() => this.#resume(socket), writeWaitMs).unref()
  }
}
