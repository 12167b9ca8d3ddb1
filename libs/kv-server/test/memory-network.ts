/** A network in memory between members: in order, and without loss as long as the test cuts nothing. */
import type { PeerMessage, PeerTransport } from '@cluster/replica/internal'

export interface MemoryNetwork {
  /** The end of one member. A new one replaces the old: the process was started again. */
  readonly join: (id: string) => PeerTransport
  /** Whether a message arrives; the test sets it. */
  passes: (message: PeerMessage) => boolean
  /** Brings a message that the test has held back. */
  readonly deliver: (message: PeerMessage) => void
}

type End = { readonly waiting: PeerMessage[]; callback: () => void }

export function createMemoryNetwork(): MemoryNetwork {
  const ends = new Map<string, End>()
  const network: MemoryNetwork = {
    passes: () => true,
    deliver: (message) => {
      const target = ends.get(message.to)
      target?.waiting.push(message)
      target?.callback()
    },
    join: (id) => {
      const end: End = { waiting: [], callback: () => undefined }
      ends.set(id, end)
      return {
        send: (message) => {
          if (ends.has(message.to) && ends.get(id) === end && network.passes(message)) network.deliver(message)
        },
        take: () => end.waiting.shift(),
        hasMessage: () => end.waiting.length > 0,
        onMessage: (callback) => {
          end.callback = callback
        },
        know: () => undefined,
      }
    },
  }
  return network
}
