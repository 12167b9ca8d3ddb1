/** `Peers` over sockets: the peer port, and the streams in both directions. Format: docs/formats/peer.md. */
import {
  type FrameServerOptions,
  type HttpListener,
  type ListenAddress,
  openFrames,
  type PeerTls,
  serveFrames,
} from '@cluster/http'
import { type LogFields, silentLogger } from '@cluster/prelude'
import type { Findings } from '../problems.ts'
import { processTimers } from '../timers.ts'
import { protocol } from './handshake.ts'
import { IncomingStreams } from './incoming-streams.ts'
import { OutgoingStreams } from './outgoing-streams.ts'
import type { PeerNetwork } from './peer-network.ts'
import type { MemberStatus, MembershipView, PeerMessage, Peers } from './peers.ts'

export type SocketPeersOptions = {
  readonly listen: readonly { readonly address: ListenAddress; readonly tls?: PeerTls | undefined }[]
  /** The other members' URLs, for a joining member whose log does not list them yet. */
  readonly members?: MembershipView['members'] | undefined
  /** Logs a line for the operator. */
  readonly say: (text: string) => void
  /** Streams to a peer are reopened after it has been silent for this long. Default 3000. */
  readonly silenceTimeoutMs?: number | undefined
}

export interface SocketPeers extends Peers {
  /** In the order of `listen`. */
  readonly listeners: readonly HttpListener[]
  readonly close: () => Promise<void>
}

const frameBytesMax = 128 * 1024 * 1024

/** @throws HttpError when an address cannot be listened on */
export async function openSocketPeers(options: SocketPeersOptions): Promise<SocketPeers> {
  const { listen, say } = options
  const { receive, answer, close, ...peers } = createStreamPeers({
    ...options,
    network: { openFrames, monotonicMs: () => performance.now(), after: processTimers.after },
    // The server certificate is also the client certificate.
    tls: listen.find(({ tls }) => tls !== undefined)?.tls,
  })
  const tell = (message: string, fields: LogFields = {}): void =>
    say([message, ...Object.entries(fields).map(([name, value]) => `${name}: ${value}`)].join('; '))
  const log = { ...silentLogger, info: tell, warn: tell }
  const listeners: HttpListener[] = []
  for (const { address, tls } of listen) {
    listeners.push(await serveFrames({ listen: address, tls, protocol, frameBytesMax, receive, answer, log }))
  }
  return {
    ...peers,
    listeners,
    close: async () => {
      close()
      await Promise.all(listeners.map((listener) => listener.close(0)))
    },
  }
}

export type StreamPeersOptions = Omit<SocketPeersOptions, 'listen'> & {
  readonly network: PeerNetwork
  readonly tls?: PeerTls | undefined
}

/** The transport without its listeners, which pass incoming streams to `receive` and plain requests to `answer`. */
export type StreamPeers = Peers & Pick<FrameServerOptions, 'receive' | 'answer'> & { readonly close: () => void }

export function createStreamPeers(options: StreamPeersOptions): StreamPeers {
  const { network, tls, members = [], say, silenceTimeoutMs = 3000 } = options
  const inbox: PeerMessage[] = []
  let known: { readonly view: MembershipView; readonly status: () => MemberStatus } | undefined
  let onMessage = (): void => undefined

  const view = (): MembershipView | undefined => known?.view
  const deliver = (message: PeerMessage): void => {
    if (inbox.push(message) === 1) onMessage()
  }
  const outgoing: OutgoingStreams = new OutgoingStreams({
    view,
    // The leader may be a member that this one's log does not list yet. Its own handshake then gives its URLs.
    urlsOf: (member) =>
      [...(view()?.members ?? []), ...members].find(({ id }) => id === member)?.peerUrls ?? incoming.urlsOf(member),
    isLogEmpty: () => (known?.status().lastIndex ?? 0) <= 1,
    network,
    tls,
    silenceTimeoutMs,
    deliver,
  })
  const incoming = new IncomingStreams({ network, view, outgoing, deliver, say })

  const problems = (): Findings => {
    const ofMembers = (view()?.members ?? []).map(({ id }) => [`member ${id}`, outgoing.problemWith(id)])
    return Object.fromEntries([['stranger', incoming.problem], ...ofMembers].filter(([, text]) => text !== undefined))
  }

  const answer = (path: string) => {
    if (known === undefined) return undefined
    const { clusterId, rendered } = known.view
    if (path === '/members') return { headers: known.view.headers ?? {}, body: rendered }
    const headers = { ...known.view.headers, 'X-Cluster': clusterId }
    return path === '/status' ? { headers, body: JSON.stringify(known.status()) } : undefined
  }

  return {
    receive: incoming.receive,
    answer,
    problems,
    send: (message) => outgoing.send(message),
    take: () => inbox.shift(),
    hasMessage: () => inbox.length > 0,
    onMessage: (callback) => {
      onMessage = callback
    },
    know: (view, status) => {
      known = { view, status }
      incoming.recheck(view)
      for (const { id } of view.members) if (id !== view.self) outgoing.connect(id)
    },
    close: () => outgoing.close(),
  }
}
