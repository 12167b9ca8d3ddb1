/** A machine's end of its links: keeps one to every member, and opens the streams that they ask for. See `protocol.ts`. */
import type { MessageSocket } from '@cluster/http'
import {
  allowManyListeners,
  type Clock,
  describeError,
  type Logger,
  msUntilWholeSecond,
  type Random,
} from '@cluster/prelude'
import { linkPath, streamIdPattern } from './protocol.ts'

/** The way from this machine to the members of a cluster that has its own CA. */
export type MemberDialer = {
  /** The URLs of the other members' ports for joins. It is called every few seconds, and waits for no other machine. */
  readonly listMembers: () => Promise<readonly string[]>
  /** Opens a WebSocket with this machine's certificate, after it has checked the member's against the current CRL. */
  readonly connect: (url: string, signal: AbortSignal) => Promise<MessageSocket>
}

type LinkOptions = {
  readonly dialer: MemberDialer
  readonly serve: (socket: MessageSocket) => void
  readonly clock: Clock
  readonly random: Random
  readonly log: Logger
}

const listEveryMs = 5000
/** The wait before the next attempt doubles up to the maximum. */
const retryMs = { min: 500, max: 8000 }

/** Runs until the signal fires. */
export async function keepLinks(options: LinkOptions, signal: AbortSignal): Promise<void> {
  const { dialer, clock } = options
  const links = new Map<string, AbortController>()
  while (!signal.aborted) {
    const urls = await dialer.listMembers().catch(() => [...links.keys()])
    for (const [url, link] of links) if (!urls.includes(url) && links.delete(url)) link.abort()
    for (const url of urls) {
      if (links.has(url)) continue
      const link = new AbortController()
      links.set(url, link)
      void keepLink(options, url, link.signal)
    }
    await clock.sleep(listEveryMs - 1000 + msUntilWholeSecond(clock.monotonicMs()), signal)
  }
  for (const link of links.values()) link.abort()
}

/** The signal also ends the member's streams, so one that has been revoked keeps none. */
async function keepLink({ dialer, serve, clock, random, log }: LinkOptions, url: string, signal: AbortSignal) {
  const sockets = new Set<MessageSocket>()
  allowManyListeners(signal)
  signal.addEventListener('abort', () => {
    for (const socket of sockets) socket.close()
  })
  const connect = async (path: string): Promise<MessageSocket> => {
    const socket = await dialer.connect(url + path, signal)
    sockets.add(socket)
    socket.closed.addEventListener('abort', () => sockets.delete(socket))
    if (signal.aborted) socket.close()
    return socket
  }
  const onError = (error: unknown): void =>
    log.debug('no stream connection to a member', { url, error: describeError(error).join(': ') })
  for (let waitMs = retryMs.min; !signal.aborted; waitMs = Math.min(2 * waitMs, retryMs.max)) {
    const link = await connect(linkPath).catch(onError)
    if (link !== undefined) {
      const openedMs = clock.monotonicMs()
      link.stopPings()
      // A request comes only on a new connection, so a member whose certificate has been revoked can start nothing.
      for (let id = await link.receive(); typeof id === 'string' && streamIdPattern.test(id); id = await link.receive())
        void connect(`${linkPath}/${id}`).then(serve, onError)
      link.close()
      if (clock.monotonicMs() - openedMs > retryMs.max) waitMs = retryMs.min
    }
    await clock.sleep(waitMs * (0.5 + random.next() / 2), signal)
  }
}
