/** A member's end of the links and streams of other machines. See `protocol.ts`. */
import { createMessageSocketPair, type Handler, type MessageSocket, textResponse } from '@cluster/http'
import type { Clock } from '@cluster/prelude'
import { allowManyListeners } from '@cluster/prelude'
import { FleetError } from '../errors.ts'
import { needsMembers } from '../needs-members.ts'
import { withTimeLimit } from '../time-limit.ts'
import { linkPath, type StreamRequest } from './protocol.ts'

export type StreamHub = ReturnType<typeof createStreamHub>

type StreamHubOptions = {
  /** The ID of this machine. */
  readonly machine: string
  /** Serves a stream to this machine itself, which needs no link. Absent if it serves none. */
  readonly serveHere: ((socket: MessageSocket) => void) | undefined
  /** False in a classic cluster, whose machines have no links. */
  readonly hasMembers: boolean
  readonly clock: Clock
}

/** A quarter of what one machine serves, so that one user cannot take all of it, even through three members. */
const readersPerUserMax = 12
/** How long a machine has to open a stream. */
const openTimeoutMs = 8000

export function createStreamHub({ machine: self, serveHere, hasMembers, clock }: StreamHubOptions) {
  const links = new Map<string, MessageSocket>()
  /** The links that were opened with the certificate of a member. */
  const memberLinks = new WeakSet<MessageSocket>()
  /** The streams that have been asked for and are not open yet, by machine and ID. */
  const awaited = new Map<string, (socket: MessageSocket) => void>()
  const readers = new Map<string, number>()
  const closing = new AbortController()
  const closed: AbortSignal = closing.signal
  allowManyListeners(closed)

  function acceptLink(machine: string, role: string, link: MessageSocket): void {
    if (role === 'member') memberLinks.add(link)
    // The earlier link may be that of a machine that has lost its power.
    links.get(machine)?.close()
    links.set(machine, link)
    link.stopPings()
    link.closed.addEventListener('abort', () => links.get(machine) === link && links.delete(machine))
    // A machine sends nothing on its link.
    void link.receive().then(link.close)
    if (closed.aborted) link.close()
  }

  /** The certificate alone says which machine calls, so no machine can take the link or a stream of another. */
  const handler: Handler = ({ peer, path }) => {
    const { role, holder: machine = '' } = (peer.kind === 'tcp' && peer.certificate?.role) || {}
    if (role !== 'agent' && role !== 'member') return textResponse(403, 'this needs the certificate of a machine')
    if (path === linkPath) return { status: 101, onWebSocket: (link) => acceptLink(machine, role, link) }
    const key = `${machine} ${path}`
    if (!awaited.has(key)) return textResponse(404, 'this machine has not been asked for such a stream')
    return { status: 101, onWebSocket: (socket) => (awaited.get(key) ?? socket.close)(socket) }
  }

  const reaches = (machine: string): boolean => (machine === self ? serveHere !== undefined : links.has(machine))
  const whyUnreached = hasMembers
    ? 'it has no stream connection to this fleetd: it may be down, reconnecting, or unable to reach port 2381'
    : `${needsMembers.text}; ${needsMembers.hint}`

  async function connect(machine: string): Promise<MessageSocket | undefined> {
    if (machine === self && serveHere !== undefined) {
      const [near, far] = createMessageSocketPair()
      serveHere(far)
      return near
    }
    const link = links.get(machine)
    if (link === undefined) return undefined
    // The playground may be served without TLS, where a browser has no `randomUUID`.
    const id = Array.from(crypto.getRandomValues(new Uint32Array(4)), (word) =>
      word.toString(16).padStart(8, '0'),
    ).join('')
    const key = `${machine} ${linkPath}/${id}`
    const opened = new Promise<MessageSocket>((resolve) =>
      awaited.set(key, (socket) => {
        awaited.delete(key)
        resolve(socket)
      }),
    )
    void link.send(id)
    const socket = await withTimeLimit(clock, openTimeoutMs, () => opened)
    // A machine that is still there connects again. This also bounds what is queued for one that does not read.
    if (awaited.delete(key)) link.close()
    return socket
  }

  /**
   * Opens a stream and sends the request. The stream is closed when the signal fires.
   *
   * @throws FleetError `fleet/stream`
   */
  async function open(machine: string, request: StreamRequest, signal: AbortSignal): Promise<MessageSocket> {
    signal.throwIfAborted()
    if (!reaches(machine)) throw new FleetError('fleet/stream', whyUnreached)
    const socket = await connect(machine)
    if (socket === undefined) throw new FleetError('fleet/stream', 'its fleetd does not answer')
    if (signal.aborted) socket.close()
    signal.addEventListener('abort', socket.close, { signal: socket.closed })
    await socket.send(JSON.stringify(request))
    return socket
  }

  function admitReader(user: string): { readonly open: typeof open; readonly release: () => void } | undefined {
    const change = (by: number): void => {
      const count = (readers.get(user) ?? 0) + by
      if (count === 0) readers.delete(user)
      else readers.set(user, count)
    }
    if ((readers.get(user) ?? 0) >= readersPerUserMax) return undefined
    change(1)
    const opening = new Set<Promise<unknown>>()
    return {
      open: (...request) => {
        const opened = open(...request).finally(() => opening.delete(opened))
        opening.add(opened)
        return opened
      },
      // A machine dials although the reader has gone, so that still counts.
      release: () => void Promise.allSettled(opening).then(() => change(-1)),
    }
  }

  return {
    handler,
    /** The ID of this machine. */
    machine: self,
    /** Whether this is the member itself, or has linked with a member's certificate. */
    isMember(machine: string): boolean {
      const link = links.get(machine)
      return machine === self || (link !== undefined && memberLinks.has(link))
    },
    hasMembers,
    /** Whether `open` can try this machine. */
    reaches,
    /** What `open` says of a machine that it cannot try. */
    whyUnreached,
    open,
    /** Counts a request of the user, which uses this `open`, until `release`; `undefined` if the user has too many. */
    admitReader,
    /** Fires at shutdown. */
    closed,
    /** Closes the links, so that they do not delay a shutdown. */
    close(): void {
      closing.abort()
      for (const link of [...links.values()]) link.close()
    },
  }
}
