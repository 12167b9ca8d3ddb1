/**
 * Messages to other members over sockets. Each member has two streams to each other one, `entries` for data and `control`
 * for everything else, so that a vote or a heartbeat never waits behind data; and a third one while it sends a snapshot.
 * Format: docs/formats/peer.md.
 */
import {
  type FrameClientOptions,
  type FrameReception,
  type FrameSender,
  type HttpListener,
  type ListenAddress,
  openFrames,
  type PeerTls,
  serveFrames,
} from '@cluster/http'
import { describeError, type LogFields, silentLogger } from '@cluster/prelude'
import type { Findings } from '../problems.ts'
import { decodePeerMessage, encodePeerMessage, spokenVersions, versionOf } from './peer-wire.ts'
import type { Exclusion, MemberStatus, MembershipView, PeerMessage, Peers } from './peers.ts'

export type SocketPeersOptions = {
  readonly listen: readonly { readonly address: ListenAddress; readonly tls?: PeerTls | undefined }[]
  /** For a member that joins: where the others are, until its own store says so. */
  readonly members?: MembershipView['members'] | undefined
  /** Told of each change that an operator should know, once. */
  readonly say: (text: string) => void
  /** After so long without an answer streams are opened anew; default 3000. */
  readonly patienceMs?: number | undefined
}

export interface SocketPeers extends Peers {
  /** In the order of `listen`. */
  readonly listeners: readonly HttpListener[]
  readonly close: () => Promise<void>
}

const protocol = 'cluster-peer'
const frameBytesMax = 128 * 1024 * 1024
/** Answers after which a member ends. */
const statusOf = { removed: 410, 'lost-log': 409 } as const satisfies Record<Exclusion, number>
const openTimeoutMs = 2000
const retryMs = 200
const usualPatienceMs = 3000
/** So long the status shows that somebody was turned away. */
const strangerShownMs = 5000
/** Another format version, cluster or member. */
const statusOfMismatch = 412

const exclusions: readonly Exclusion[] = ['removed', 'lost-log']

/** The body of such an answer. It names member and cluster, so that an unrelated server's 409 or 410 is not mistaken for it. */
const exclusionText = (why: Exclusion, member: string, clusterId: string): string =>
  why === 'removed'
    ? `member ${member} was removed from cluster ${clusterId}`
    : `member ${member} of cluster ${clusterId} has lost its log`

type Channel = 'control' | 'entries' | 'snapshot'

function channelOf(message: PeerMessage): Channel {
  if (message.type === 'snapshot-part') return 'snapshot'
  // Also appends without entries: one that overtakes entries would be refused, and the leader would have to ask anew.
  return message.type === 'proposals' || message.type === 'append-entries' ? 'entries' : 'control'
}

/** Messages that wait until a stream is open; further ones are lost. */
const waitingMax = 64

/** One stream to another member. */
type Line = {
  readonly to: string
  readonly channel: Channel
  sender: FrameSender | undefined
  isOpening: boolean
  waiting: PeerMessage[]
  attempts: number
  /** The format version of the open stream. */
  version: number
  openedMs: number
  /** Why the last attempt failed. */
  failure: string | undefined
}

/** A stream from another member. */
type Incoming = {
  readonly close: () => void
  /** Where the member says it is. */
  readonly urls: readonly string[]
}

/** @throws HttpError when the address cannot be listened on */
export async function openSocketPeers(options: SocketPeersOptions): Promise<SocketPeers> {
  const { listen, members = [], say, patienceMs = usualPatienceMs } = options
  const inbox: PeerMessage[] = []
  let known: MembershipView | undefined
  let status: (() => MemberStatus) | undefined
  const lines = new Map<string, Line>()
  /** The stream that counts of each member and channel: the latest. */
  const incoming = new Map<string, Incoming>()
  /** When this member was sent the first and the latest message that it has not answered. */
  const unanswered = new Map<string, { readonly firstMs: number; readonly latestMs: number }>()
  /** When this member last lost its patience with another one that it has not heard since. */
  const silentMs = new Map<string, number>()
  let stranger: { readonly atMs: number; readonly text: string } | undefined
  let isClosed = false
  let onMessage = (): void => undefined

  /** More than the entry that founds the cluster. */
  const hasLog = (): boolean => status !== undefined && status().lastIndex > 1

  const lineTo = (to: string, channel: Channel): Line => {
    const name = `${to} ${channel}`
    const found = lines.get(name)
    if (found !== undefined) return found
    const rest = {
      sender: undefined,
      isOpening: false,
      waiting: [],
      attempts: 0,
      version: 0,
      openedMs: 0,
      failure: undefined,
    }
    const line: Line = { to, channel, ...rest }
    lines.set(name, line)
    return line
  }

  /** A leader can be a member of which this one has not heard yet: then only itself can say where it is. */
  const urlsOf = (member: string): readonly string[] =>
    [...(known?.members ?? []), ...members].find(({ id }) => id === member)?.peerUrls ??
    incoming.get(`${member} control`)?.urls ??
    []

  /**
   * After a cut, TCP tries again only when as much time has passed as the cut took. So streams on which nothing comes back are
   * given up.
   */
  const noteSent = (to: string): void => {
    const nowMs = performance.now()
    const { firstMs, latestMs } = unanswered.get(to) ?? { firstMs: nowMs, latestMs: nowMs }
    const isConversation = nowMs - latestMs < patienceMs
    if (!isConversation || nowMs - firstMs < patienceMs) {
      unanswered.set(to, { firstMs: isConversation ? firstMs : nowMs, latestMs: nowMs })
      return
    }
    unanswered.delete(to)
    silentMs.set(to, nowMs)
    giveUpStreams(to)
  }

  /** Not new ones: two members would make each other begin again and again. */
  const giveUpStreams = (to: string): void => {
    for (const line of lines.values()) {
      if (line.to !== to || performance.now() - line.openedMs < patienceMs / 2) continue
      line.sender?.close()
      line.sender = undefined
    }
  }

  /** Opens a stream that is not open. */
  const open = async (line: Line): Promise<void> => {
    const { to, channel } = line
    const urls = urlsOf(to)
    // A member may have several; each gets its turn.
    const url = urls[line.attempts % urls.length]
    if (known === undefined || url === undefined || line.sender !== undefined || line.isOpening || isClosed) return
    const { self, clusterId } = known
    const isLogEmpty = !hasLog()
    let sender: FrameSender | undefined
    line.isOpening = true
    line.attempts += 1
    try {
      const opened = await openInCommonVersion({
        url,
        // The certificate by which clients of this member know it is also the one that it shows.
        tls: listen.find(({ tls }) => tls !== undefined)?.tls,
        protocol,
        headers: {
          'X-Cluster': clusterId,
          'X-From': self,
          'X-To': to,
          'X-Channel': channel,
          'X-Urls': urlsOf(self).join(),
          ...(isLogEmpty ? { 'X-Log': 'empty' } : {}),
          ...(silentMs.has(to) ? { 'X-Heard': 'nothing' } : {}),
        },
        timeoutMs: openTimeoutMs,
        onClose: () => {
          // It may have been replaced already.
          if (line.sender === sender) line.sender = undefined
        },
      })
      if (opened.kind === 'refused') {
        const why = exclusions.find(
          (one) => statusOf[one] === opened.status && exclusionText(one, self, clusterId) === opened.reason,
        )
        if (why === 'removed' || (why === 'lost-log' && isLogEmpty)) {
          inbox.push({ type: 'excluded', from: to, to: self, why })
          onMessage()
        }
        throw new Error(`${url} answers: ${opened.reason}`)
      }
      sender = opened.sender
      line.sender = sender
      line.version = opened.version
      line.openedMs = performance.now()
      line.failure = undefined
      if (isClosed) sender.close()
      for (const message of line.waiting)
        if (versionOf(message) <= line.version) sender.send(encodePeerMessage(message))
    } catch (error) {
      line.failure = describeError(error).join('; ')
    }
    line.waiting = []
    setTimeout(
      () => {
        line.isOpening = false
      },
      line.sender === undefined ? retryMs : 0,
    ).unref()
  }

  const receive = (headers: Readonly<Record<string, string | string[] | undefined>>, close: () => void) => {
    const refuse = (status: number, reason: string): FrameReception => ({ kind: 'refuse', status, reason })
    if (known === undefined) return refuse(503, 'this member is starting')
    const { self, clusterId } = known
    const [from, channel] = [String(headers['x-from']), String(headers['x-channel'])]
    if (headers['x-cluster'] !== clusterId) {
      const who = `member ${shown(from)} of cluster ${shown(headers['x-cluster'])} at ${shown(headers['x-urls'])}`
      stranger = {
        atMs: performance.now(),
        text: `a peer of another cluster was refused: ${who}; check its flags and its data directory`,
      }
      return refuse(statusOfMismatch, `this member belongs to cluster ${clusterId}`)
    }
    if (headers['x-to'] !== self) return refuse(statusOfMismatch, `this is member ${self}`)
    const version = Number(headers['x-format'])
    if (!spokenVersions.includes(version)) {
      const known = spokenVersions.join(' and ')
      return refuse(
        statusOfMismatch,
        `format version ${version}; this member knows ${known}: upgrade one release at a time`,
      )
    }
    if (known.removed.includes(from)) return refuse(statusOf.removed, exclusionText('removed', from, clusterId))
    const hasTakenPart = known.members.some(({ id, name = '' }) => id === from && name !== '')
    // Who takes part has at least the entry with which its leader began: it was in the log before the member served anybody.
    if (headers['x-log'] === 'empty' && hasTakenPart) {
      stranger = {
        atMs: performance.now(),
        text: `member ${from} came back with an empty data directory: replace it by a new member`,
      }
      return refuse(statusOf['lost-log'], exclusionText('lost-log', from, clusterId))
    }
    // A cut of one way: this member hears the other one, and would not notice by itself.
    if (headers['x-heard'] === 'nothing') giveUpStreams(from)
    const name = `${from} ${channel}`
    // What the older one still holds must not come after what the new one brings.
    incoming.get(name)?.close()
    const urls = String(headers['x-urls'] ?? '').split(',')
    const stream: Incoming = { close, urls: urls.filter((url) => URL.canParse(url)) }
    incoming.set(name, stream)
    const accepted: FrameReception = {
      kind: 'accept',
      onFrame: (frame) => {
        if (incoming.get(name) !== stream) return
        unanswered.delete(from)
        silentMs.delete(from)
        try {
          const message = decodePeerMessage(frame)
          // Who is excluded hears it when it opens a stream.
          if (message.from !== from || message.type === 'excluded')
            throw new Error(`a ${message.type} of ${message.from}`)
          inbox.push(message)
        } catch (error) {
          say(`member ${from} sent what cannot be read: ${describeError(error).join('; ')}`)
          close()
          return
        }
        if (inbox.length === 1) onMessage()
      },
      onClose: () => {
        if (incoming.get(name) === stream) incoming.delete(name)
      },
    }
    return accepted
  }

  const problems = (): Findings => {
    const nowMs = performance.now()
    const found: Record<string, string> = {}
    if (stranger !== undefined && nowMs - stranger.atMs < strangerShownMs) found['stranger'] = stranger.text
    for (const { id } of known?.members ?? []) {
      // All streams fail together: one of them says so.
      const line = lines.get(`${id} control`)
      const isSilent = nowMs - (silentMs.get(id) ?? Number.NEGATIVE_INFINITY) < 2 * patienceMs
      if (line?.failure !== undefined) found[`member ${id}`] = `member ${id} is not reached: ${line.failure}`
      else if (isSilent && line?.sender !== undefined)
        found[`member ${id}`] =
          `member ${id} does not answer: it takes connections at ${urlsOf(id).join()}; check the way back`
    }
    return found
  }

  const answer = (path: string) => {
    if (known === undefined || status === undefined) return undefined
    const { headers = {} } = known
    if (path === '/members') return { headers, body: known.rendered }
    return path === '/status' ? { headers, body: JSON.stringify(status()) } : undefined
  }

  const tell = (message: string, fields: LogFields = {}): void =>
    say([message, ...Object.entries(fields).map(([name, value]) => `${name}: ${value}`)].join('; '))
  const log = { ...silentLogger, info: tell, warn: tell }
  const listeners: HttpListener[] = []
  for (const { address, tls } of listen) {
    listeners.push(await serveFrames({ listen: address, tls, protocol, frameBytesMax, receive, answer, log }))
  }

  return {
    listeners,
    problems,
    send: (message) => {
      const line = lineTo(message.to, channelOf(message))
      if (line.sender !== undefined && versionOf(message) > line.version) return
      noteSent(message.to)
      // What cannot be sent is lost; the core expects that.
      if (line.sender !== undefined) line.sender.send(encodePeerMessage(message))
      else {
        if (line.waiting.length < waitingMax) line.waiting.push(message)
        void open(line)
      }
    },
    take: () => inbox.shift(),
    hasMessage: () => inbox.length > 0,
    onMessage: (callback) => {
      onMessage = callback
    },
    know: (news, statusNow) => {
      known = news
      status = statusNow
      // They open new ones, and are told.
      for (const [name, { close }] of incoming) if (news.removed.some((id) => name.startsWith(`${id} `))) close()
      for (const { id } of news.members) {
        if (id !== news.self) for (const channel of ['control', 'entries'] as const) void open(lineTo(id, channel))
      }
    },
    close: async () => {
      isClosed = true
      for (const { sender } of lines.values()) sender?.close()
      await Promise.all(listeners.map((listener) => listener.close(0)))
    },
  }
}

/** Offers the latest format version first. */
async function openInCommonVersion(options: FrameClientOptions) {
  const offer = async (version = 0) => ({
    version,
    ...(await openFrames({ ...options, headers: { ...options.headers, 'X-Format': String(version) } })),
  })
  const [latest, older] = spokenVersions
  const first = await offer(latest)
  return first.kind === 'refused' && first.status === statusOfMismatch ? offer(older) : first
}

/** What a stranger says of itself, fit for a log. */
const shown = (header: unknown): string =>
  String(header)
    .replace(/[^!-~]/g, '?')
    .slice(0, 100)
