/** `PeerTransport` over sockets: the peer port, and the streams in both directions. Format: docs/formats/peer.md. */
import type { HttpListener, ListenAddress, PeerTls } from '@cluster/http'
import { type FrameServerOptions, type JsonResponse, openFrameStream, serveFrameStreams } from '@cluster/http'
import { getOrCreate, type LogFields, silentLogger } from '@cluster/prelude'
import type { MemberId } from '@cluster/raft'
import type { ProblemsByTopic } from '../problems.ts'
import { systemTimers } from '../timers.ts'
import { changedPeerUrlProblem, configuredPeerUrls, hasOwnPeerUrlChanged, type PeerUrlSettings } from './addresses.ts'
import { peerProtocolName } from './handshake.ts'
import { IncomingStreams } from './incoming-streams.ts'
import { OutgoingStreams, type OutgoingStreamsOptions } from './outgoing-streams.ts'
import { PeerLogLossDetector } from './peer-logs.ts'
import { openPeerLogPositionsFile, type PeerLogPositionsFile } from './peer-logs-file.ts'
import type { PeerNetwork } from './peer-network.ts'
import type { MemberStatus, MembershipView, PeerMessage, PeerTraffic, PeerTransport } from './peers.ts'

export type SocketTransportOptions = {
  readonly listen: readonly { readonly address: ListenAddress; readonly tls?: PeerTls | undefined }[]
  /** For dialing other members. Default: that of the first listener with TLS. */
  readonly dialTls?: PeerTls | undefined
  /** The other members' URLs, for a joining member whose log does not list them yet. */
  readonly members?: MembershipView['members'] | undefined
  /** The peer URLs in the settings, by which members with new addresses find each other. */
  readonly configured?: PeerUrlSettings | undefined
  /** The data directory. Without it, what is known about the logs of the peers is lost at a restart. */
  readonly directory?: string | undefined
  /** Logs a line for the operator. */
  readonly say: (text: string) => void
  /** Streams to a peer are reopened after it has been silent for this long. Default 3000. */
  readonly silenceTimeoutMs?: number | undefined
}

export interface SocketTransport extends PeerTransport {
  /** The open peer listeners, one for each address in the `listen` option, in the same order. */
  readonly listeners: readonly HttpListener[]
  readonly close: () => Promise<void>
}

/** The TLS settings with which a member dials the others. */
export const dialTlsOf = ({
  listen,
  dialTls,
}: Pick<SocketTransportOptions, 'listen' | 'dialTls'>): PeerTls | undefined =>
  dialTls ?? listen.find(({ tls }) => tls !== undefined)?.tls

const frameBytesMax = 128 * 1024 * 1024

/** @throws HttpError when an address cannot be listened on */
export async function openSocketTransport(options: SocketTransportOptions): Promise<SocketTransport> {
  const { listen, directory, say } = options
  let stored: PeerLogPositionsFile | undefined
  const { receive, answer, close, ...peers } = createStreamTransport({
    ...options,
    network: { openFrames: openFrameStream, monotonicMs: () => performance.now(), after: systemTimers.after },
    loadPeerLogs: (owner) => {
      if (directory !== undefined) stored = openPeerLogPositionsFile(directory, owner)
      return stored?.logs
    },
    tls: dialTlsOf(options),
  })
  const tell = (message: string, fields: LogFields = {}): void =>
    say([message, ...Object.entries(fields).map(([name, value]) => `${name}: ${value}`)].join('; '))
  const log = { ...silentLogger, info: tell, warn: tell }
  const listeners: HttpListener[] = []
  let wakeRaft = (): void => undefined
  // The apply thread may have acknowledged a membership change that Raft has not read from the ring yet.
  const answerAfterStep = async (path: string) => {
    wakeRaft()
    await new Promise<void>(systemTimers.nextTurn)
    return answer(path)
  }
  const shared = { protocol: peerProtocolName, frameBytesMax, receive, answer: answerAfterStep, log }
  for (const { address, tls } of listen) listeners.push(await serveFrameStreams({ ...shared, listen: address, tls }))
  return {
    ...peers,
    onMessage: (callback) => {
      wakeRaft = callback
      peers.onMessage(callback)
    },
    listeners,
    close: async () => {
      close()
      await Promise.all(listeners.map((listener) => listener.close(0)))
      await stored?.close()
    },
  }
}

export type StreamTransportOptions = Omit<SocketTransportOptions, 'listen' | 'directory'> & {
  /** Loads the peers' last known log positions, once the local log is open. `owner` identifies the local log. */
  readonly loadPeerLogs?: ((owner: string) => PeerLogLossDetector | undefined) | undefined
  readonly network: PeerNetwork
  readonly tls?: PeerTls | undefined
}

/** The transport without its listeners, which pass incoming streams to `receive` and plain requests to `answer`. */
export type StreamTransport = PeerTransport &
  Pick<FrameServerOptions, 'receive'> & {
    readonly answer: (path: string) => JsonResponse | undefined
    readonly close: () => void
  }

export function createStreamTransport(options: StreamTransportOptions): StreamTransport {
  const {
    network,
    tls,
    members = [],
    configured = { own: [], all: [] },
    loadPeerLogs,
    say,
    silenceTimeoutMs = 3000,
  } = options
  const inbox: PeerMessage[] = []
  let known: { readonly view: MembershipView; readonly status: () => MemberStatus } | undefined
  let peerLogs = new PeerLogLossDetector()
  let onMessage = (): void => undefined

  const view = (): MembershipView | undefined => known?.view
  const deliver = (message: PeerMessage): void => {
    if (inbox.push(message) === 1) onMessage()
  }
  const traffic = new Map<MemberId, Record<keyof PeerTraffic, number>>()
  const count: OutgoingStreamsOptions['count'] = (member, what, amount) => {
    getOrCreate(traffic, member, () => ({ sentBytes: 0, sendFailures: 0, receivedBytes: 0 }))[what] += amount
  }
  const outgoing: OutgoingStreams = new OutgoingStreams({
    view,
    // The leader may be a member that this one's log does not list yet. Its own handshake then gives its URLs.
    urlsOf: (member) =>
      [...(view()?.members ?? []), ...members].find(({ id }) => id === member)?.peerUrls ?? incoming.urlsOf(member),
    unlistedUrlsOf: (member) => {
      if (known === undefined) return []
      if (member === known.view.self) return configured.own
      return [...incoming.urlsOf(member), ...configuredPeerUrls(known.view, configured)]
    },
    status: () => known?.status() ?? { term: 0, lastIndex: 0 },
    network,
    tls,
    silenceTimeoutMs,
    deliver,
    count,
  })
  const incoming = new IncomingStreams({ network, view, logs: () => peerLogs, outgoing, deliver, count, say })

  const problems = (): ProblemsByTopic => {
    const ofMembers = (view()?.members ?? []).map(({ id }) => [`member ${id}`, outgoing.problemWith(id)])
    const found = { ...incoming.problems, ...Object.fromEntries(ofMembers.filter(([, text]) => text !== undefined)) }
    if (known === undefined || known.status().leader !== undefined || Object.keys(found).length === 0) return found
    return hasOwnPeerUrlChanged(known.view, configured)
      ? { ...found, ...changedPeerUrlProblem(known.view, configured) }
      : found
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
    traffic: () => Object.fromEntries(traffic),
    isUnreachable: (member) => outgoing.isUnreachable(member),
    send: (message) => outgoing.send(message),
    take: () => inbox.shift(),
    hasMessage: () => inbox.length > 0,
    onMessage: (callback) => {
      onMessage = callback
    },
    know: (view, status) => {
      if (known === undefined) peerLogs = loadPeerLogs?.(`${view.self} ${view.log?.incarnation}`) ?? peerLogs
      known = { view, status }
      peerLogs.forget(view.removed)
      for (const member of view.removed) traffic.delete(member)
      incoming.recheck(view)
      for (const { id } of view.members) if (id !== view.self) outgoing.connect(id)
    },
    close: () => outgoing.close(),
  }
}
