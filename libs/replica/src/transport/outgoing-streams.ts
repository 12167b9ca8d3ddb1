/**
 * The streams from this member to the others. Each peer gets one for entries, one for snapshots and one for everything
 * else, so that a vote or a heartbeat never waits behind data.
 */
import type { FrameClientOptions, FrameSender, PeerTls } from '@cluster/http'
import { describeError, getOrCreate } from '@cluster/prelude'
import type { MemberId } from '@cluster/raft'
import {
  encodeRaftLogStateHeaders,
  handshakeMismatchHttpStatus,
  parseRejectionReason,
  peerProtocolName,
} from './handshake.ts'
import type { PeerNetwork } from './peer-network.ts'
import { encodePeerMessage, supportedWireVersions } from './peer-wire.ts'
import type { MemberStatus, MembershipView, PeerMessage, PeerTraffic } from './peers.ts'

export type OutgoingStreamsOptions = {
  readonly network: PeerNetwork
  /** The current membership; undefined until the log is recovered. No stream is opened or accepted before that. */
  readonly view: () => MembershipView | undefined
  readonly urlsOf: (member: MemberId) => readonly string[]
  /** Further URLs to try for a member whose address may have changed since the member list was written. */
  readonly unlistedUrlsOf: (member: MemberId) => readonly string[]
  readonly status: () => Pick<MemberStatus, 'term' | 'lastIndex'>
  readonly tls: PeerTls | undefined
  /** Streams to a peer are reopened after it has been silent for this long. */
  readonly silenceTimeoutMs: number
  readonly deliver: (message: PeerMessage) => void
  readonly count: (member: MemberId, what: keyof PeerTraffic, amount: number) => void
}

type Channel = 'control' | 'entries' | 'snapshot'

type Stream = {
  readonly to: MemberId
  readonly channel: Channel
  open?: { readonly sender: FrameSender; readonly sinceMs: number } | undefined
  isOpening: boolean
  /** Messages that wait for the stream to open. */
  queue: PeerMessage[]
  attempts: number
  /** The error of the last attempt to open it. */
  failure?: string | undefined
}

const openTimeoutMs = 2000
const retryMs = 200
/** The limit for messages that wait for a stream to open. Further messages are dropped. */
const queueLengthMax = 64

export class OutgoingStreams {
  readonly #options: OutgoingStreamsOptions
  readonly #streams = new Map<string, Stream>()
  /** For each peer, the times of the first and the latest message sent since it was last heard. */
  readonly #unanswered = new Map<MemberId, { readonly firstMs: number; readonly latestMs: number }>()
  /** For each peer that is still silent, the time at which its streams last timed out. */
  readonly #timedOutMs = new Map<MemberId, number>()
  /** The URL at which each peer last accepted a stream. It is tried first, until it fails. */
  readonly #workingUrls = new Map<MemberId, string>()
  #isClosed = false

  constructor(options: OutgoingStreamsOptions) {
    this.#options = options
  }

  /** Sends a message to a peer, opening the stream if needed. It may be dropped, which Raft tolerates. */
  send(message: PeerMessage): void {
    const stream = this.#streamTo(message.to, channelOf(message))
    this.#noteSent(message.to)
    if (stream.open !== undefined) this.#write(stream.open.sender, message)
    else {
      if (stream.queue.length < queueLengthMax) stream.queue.push(message)
      else this.#options.count(message.to, 'sendFailures', 1)
      void this.#open(stream)
    }
  }

  /** Opens the streams to a peer before they are needed. */
  connect(to: MemberId): void {
    for (const channel of ['control', 'entries'] as const) void this.#open(this.#streamTo(to, channel))
  }

  noteHeard(from: MemberId): void {
    this.#unanswered.delete(from)
    this.#timedOutMs.delete(from)
  }

  /** Closes the streams to a peer, except those younger than `ageMsMin`. The next message reopens them. */
  reset(to: MemberId, ageMsMin: number): void {
    for (const stream of this.#streams.values()) {
      if (stream.to !== to || stream.open === undefined) continue
      if (this.#options.network.monotonicMs() - stream.open.sinceMs < ageMsMin) continue
      stream.open.sender.close()
      stream.open = undefined
    }
  }

  /** Closes a peer's streams. Recent ones are kept, because two members could otherwise reset each other forever. */
  resetStale(to: MemberId): void {
    this.reset(to, this.#options.silenceTimeoutMs / 2)
  }

  /** Whether the last attempt to open the member's control stream has failed. */
  isUnreachable(id: MemberId): boolean {
    return this.#streams.get(`${id} control`)?.failure !== undefined
  }

  /** Describes why a member is unreachable. Only its control stream is checked, because its streams fail together. */
  problemWith(id: MemberId): string | undefined {
    const { network, silenceTimeoutMs, urlsOf } = this.#options
    const stream = this.#streams.get(`${id} control`)
    if (stream?.failure !== undefined) return `member ${id} is not reached: ${stream.failure}`
    const timedOutMs = this.#timedOutMs.get(id) ?? Number.NEGATIVE_INFINITY
    const isSilent = network.monotonicMs() - timedOutMs < 2 * silenceTimeoutMs
    const url = this.#workingUrls.get(id)
    if (stream?.open === undefined || url === undefined) return undefined
    if (isSilent) return `member ${id} does not answer: it takes connections at ${url}; check the way back`
    if (urlsOf(id).includes(url)) return undefined
    return `member ${id} has a new address: it answers at ${url}; update its peer URL in the member list`
  }

  close(): void {
    this.#isClosed = true
    for (const { open } of this.#streams.values()) open?.sender.close()
  }

  #write(sender: FrameSender, message: PeerMessage): void {
    const parts = encodePeerMessage(message)
    sender.send(parts)
    for (const { length } of parts) this.#options.count(message.to, 'sentBytes', length)
  }

  #streamTo(to: MemberId, channel: Channel): Stream {
    const create = (): Stream => ({ to, channel, isOpening: false, queue: [], attempts: 0 })
    return getOrCreate(this.#streams, `${to} ${channel}`, create)
  }

  /** Tracks unanswered sends, and reconnects to a silent peer: TCP's backoff could long outlast a partition. */
  #noteSent(to: MemberId): void {
    const { silenceTimeoutMs } = this.#options
    const nowMs = this.#options.network.monotonicMs()
    const { firstMs, latestMs } = this.#unanswered.get(to) ?? { firstMs: nowMs, latestMs: nowMs }
    const isContinuous = nowMs - latestMs < silenceTimeoutMs
    if (!isContinuous || nowMs - firstMs < silenceTimeoutMs) {
      this.#unanswered.set(to, { firstMs: isContinuous ? firstMs : nowMs, latestMs: nowMs })
      return
    }
    this.#unanswered.delete(to)
    this.#timedOutMs.set(to, nowMs)
    this.resetStale(to)
  }

  async #open(stream: Stream): Promise<void> {
    const view = this.#options.view()
    const listed = this.#options.urlsOf(stream.to)
    const urls = [...new Set([...listed, ...this.#options.unlistedUrlsOf(stream.to)])]
    // The URLs of a member are tried in turn.
    const url = urls.find((one) => one === this.#workingUrls.get(stream.to)) ?? urls[stream.attempts % urls.length]
    if (view === undefined || url === undefined || stream.open !== undefined || stream.isOpening || this.#isClosed)
      return
    stream.isOpening = true
    stream.attempts += 1
    try {
      await this.#handshake(stream, url, view)
      stream.failure = undefined
      this.#workingUrls.set(stream.to, url)
    } catch (error) {
      if (this.#workingUrls.get(stream.to) === url) this.#workingUrls.delete(stream.to)
      if (listed.includes(url)) stream.failure = describeError(error).join('; ')
    }
    this.#options.count(stream.to, 'sendFailures', stream.queue.splice(0).length)
    const allowNext = (): void => {
      stream.isOpening = false
    }
    this.#options.network.after(stream.open === undefined ? retryMs : 0, allowNext)
  }

  async #handshake(stream: Stream, url: string, view: MembershipView): Promise<void> {
    const { self, clusterId, incarnation } = view
    const { tls, urlsOf, unlistedUrlsOf, status, deliver } = this.#options
    const { to, channel } = stream
    const isLogEmpty = status().lastIndex <= 1
    const ownLog = () =>
      view.log && {
        incarnation: view.log.incarnation,
        origin: view.log.origin.toString(16),
        term: status().term,
        index: status().lastIndex,
      }
    const log = ownLog()
    let sender: FrameSender | undefined
    let hasClosed = false
    const opened = await openInCommonVersion(this.#options.network, {
      url,
      tls,
      protocol: peerProtocolName,
      headers: {
        'X-Cluster': clusterId,
        'X-From': self,
        'X-To': to,
        'X-Channel': channel,
        'X-Urls': [...new Set([...urlsOf(self), ...unlistedUrlsOf(self)])].join(),
        ...(incarnation === undefined ? {} : { 'X-Incarnation': incarnation }),
        ...(log && encodeRaftLogStateHeaders(log)),
        ...(isLogEmpty ? { 'X-Log': 'empty' } : {}),
        ...(this.#timedOutMs.has(to) ? { 'X-Heard': 'nothing' } : {}),
      },
      timeoutMs: openTimeoutMs,
      onClose: () => {
        hasClosed = true
        // A newer connection may have replaced this one.
        if (stream.open?.sender === sender) stream.open = undefined
      },
    })
    if (opened.kind === 'refused') {
      const why = parseRejectionReason(opened, { self, clusterId, isLogEmpty, log: ownLog() })
      if (why !== undefined) deliver({ type: 'excluded', from: to, to: self, why })
      throw new Error(`${url} answers: ${opened.reason}`)
    }
    if (hasClosed) throw new Error(`${url} has closed the connection`)
    sender = opened.sender
    stream.open = { sender, sinceMs: this.#options.network.monotonicMs() }
    if (this.#isClosed) sender.close()
    for (const message of stream.queue.splice(0)) this.#write(sender, message)
  }
}

function channelOf(message: PeerMessage): Channel {
  if (message.type === 'snapshot-part') return 'snapshot'
  // Appends without entries use the entries stream too. One that overtook entries would be rejected, and the leader
  // would have to probe.
  return message.type === 'proposals' || message.type === 'append-entries' ? 'entries' : 'control'
}

/** Offers the latest format version first, and the previous one if that is refused. */
async function openInCommonVersion({ openFrames }: PeerNetwork, options: FrameClientOptions) {
  const offer = (version = 0) =>
    openFrames({ ...options, headers: { ...options.headers, 'X-Format': String(version) } })
  const [latest, previous] = supportedWireVersions
  const first = await offer(latest)
  const isMismatch = first.kind === 'refused' && first.status === handshakeMismatchHttpStatus
  return isMismatch && previous !== undefined ? offer(previous) : first
}
