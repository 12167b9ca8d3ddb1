/**
 * The network under the members' real transport: it carries handshakes, frames and plain requests between peer ports.
 * Frames are lost, duplicated and reordered, which is harsher than TCP and which the replica must tolerate.
 */
import {
  decodePeerMessage,
  type MembershipView,
  type PeerMessage,
  type PeerNetwork,
  type StreamTransport,
} from '@cluster/replica/internal'
import { type Process, type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import type { History } from './history.ts'

export type Endpoint = {
  /** The name of the machine. */
  readonly host: string
  readonly process: Process
  readonly view: () => MembershipView | undefined
  readonly history: () => History | undefined
  /** Whether the member's log has a command, and so an incarnation. */
  readonly hasData: () => boolean
}

type Listener = Endpoint & Pick<StreamTransport, 'receive' | 'answer'>
type OpenOptions = Parameters<PeerNetwork['openFrames']>[0]
type Opened = Awaited<ReturnType<PeerNetwork['openFrames']>>

export const peerUrlOf = (host: string): string => `http://${host}:2380`
const hostOf = (url: string): string => url.slice('http://'.length, url.lastIndexOf(':'))

/** The messages by which a member could change the log or the leader of another history. */
const decisiveTypes = ['append-entries', 'append-accepted', 'install-snapshot', 'request-vote', 'vote', 'proposals']

export class Network {
  readonly #world: SimulationEnvironment
  readonly #isDetailed: boolean
  readonly #listeners = new Map<string, Listener>()
  /** For each machine whose streams of entries are stalled, the frames in its socket buffers. */
  readonly #stalled = new Map<string, (() => void)[]>()
  /** If set, it sees every message that is sent, and may deliver a copy of it later. */
  tap: ((message: PeerMessage, deliver: () => void) => void) | undefined

  constructor(world: SimulationEnvironment, isDetailed: boolean) {
    this.#world = world
    this.#isDetailed = isDetailed
  }

  listen(listener: Listener): void {
    this.#listeners.set(listener.host, listener)
  }

  #listenerAt(host: string): Listener | undefined {
    const listener = this.#listeners.get(host)
    return listener?.process.isAlive === true ? listener : undefined
  }

  /** Holds the entries and proposals of a machine back, as TCP's backoff does, and then delivers them in order. */
  stall(host: string, durationMs: number): void {
    if (this.#stalled.has(host)) return
    this.#world.say(`the streams of entries from ${host} stall`)
    this.#stalled.set(host, [])
    this.#world.timeline.after(durationMs, () => this.#release(host))
  }

  /** Ends all stalls. */
  heal(): void {
    for (const host of this.#stalled.keys()) this.#release(host)
  }

  #release(host: string): void {
    const frames = this.#stalled.get(host)
    if (frames === undefined) return
    this.#world.say(`the streams of entries from ${host} flow again`)
    this.#stalled.delete(host)
    for (const deliver of frames) deliver()
  }

  /** Carries a control segment. TCP retransmits it, so only a partition loses it. */
  #transmit(from: string, to: string, arrive: () => void): void {
    const world = this.#world
    if (!world.isCut(from, to))
      world.timeline.after(world.delayMs() + (world.chance(world.faults.lost) ? 200 : 0), arrive)
  }

  openFrames(client: Endpoint, options: OpenOptions): Promise<Opened> {
    const host = hostOf(options.url)
    return new Promise((resolve, reject) => {
      const cancel = client.process.after(options.timeoutMs, () => reject('no answer'))
      const respond = (settle: () => void): void =>
        this.#transmit(host, client.host, () =>
          client.process.run(() => {
            cancel()
            settle()
          }),
        )
      this.#transmit(client.host, host, () => {
        const server = this.#listenerAt(host)
        if (server === undefined) return respond(() => reject('connection refused'))
        server.process.run(() => {
          const opened = this.#accept(client, server, options)
          respond(() => resolve(opened))
        })
      })
    })
  }

  #accept(client: Endpoint, server: Listener, { headers, onClose }: OpenOptions): Opened {
    const world = this.#world
    const link = { from: client.host, to: server.host }
    let [isServerOpen, isClientOpen] = [true, true]
    const closeClient = (): void => {
      if (isClientOpen) onClose()
      isClientOpen = false
    }
    const reset = (): void => {
      isServerOpen = false
      this.#transmit(link.to, link.from, () => client.process.run(closeClient))
    }
    const lowerCase = Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]))
    const reception = server.receive(lowerCase, reset)
    if (reception.kind === 'refuse') {
      if (reception.status !== 503) world.reach(`a handshake is refused with ${reception.status}`)
      if (this.#isDetailed) world.say(`${link.from} → ${link.to} handshake refused: ${reception.reason}`)
      return { ...reception, kind: 'refused' }
    }
    const from = String(lowerCase['x-from'])
    if (lowerCase['x-to'] !== server.view()?.self)
      violated('a stream reaches only its addressee', `${server.host} accepts one for ${lowerCase['x-to']}`)
    const deliver = (frame: Uint8Array): void => {
      if (!isServerOpen || !server.process.isAlive) reset()
      else if (server.process.isPaused) server.process.run(() => deliver(frame))
      else {
        if (server.view()?.removed.includes(from))
          violated('a removed member is refused', `${server.host} accepts a frame from ${client.host}`)
        if (client.history() !== server.history()) checkForeignFrame(client, server, frame)
        reception.onFrame(frame)
      }
    }
    const isForEntries = lowerCase['x-channel'] === 'entries'
    const send = (pieces: readonly Uint8Array[]): boolean => {
      if (!isClientOpen || !client.process.isAlive) return false
      const frame = Buffer.concat(pieces)
      const stalled = isForEntries ? this.#stalled.get(link.from) : undefined
      stalled?.push(() => deliver(frame))
      const isSent = stalled !== undefined || world.carry(link, () => deliver(frame))
      if (this.#isDetailed) world.sayMessage({ ...decodePeerMessage(frame), ...link }, isSent)
      this.tap?.(decodePeerMessage(frame), () => deliver(frame))
      return true
    }
    return { kind: 'open', sender: { send, close: () => void client.process.after(0, closeClient) } }
  }

  /** Whether a plain request from one machine to another gets an answer now. */
  reaches(from: string, to: string): boolean {
    const isCut = this.#world.isCut(from, to) || this.#world.isCut(to, from)
    return !isCut && this.#listenerAt(to)?.process.isPaused === false
  }

  /** An HTTP client for the plain requests of peer ports. They take no virtual time. */
  clientOf(from: string) {
    const fetch = async ({ url }: { readonly url: string }) => {
      const { hostname, pathname } = new URL(url)
      const answer = this.reaches(from, hostname) ? this.#listenerAt(hostname)?.answer(pathname) : undefined
      if (answer === undefined) throw new Error('no answer')
      const headers = Object.entries(answer.headers).map(([name, value]) => [name, String(value)] as const)
      return { status: 200, headers, body: chunksOf(answer.body), discard: () => undefined }
    }
    return { fetch }
  }
}

async function* chunksOf(text: string): AsyncIterable<Uint8Array> {
  yield Buffer.from(text)
}

function checkForeignFrame(client: Endpoint, server: Endpoint, frame: Uint8Array): void {
  const { type } = decodePeerMessage(frame)
  if (server.hasData() && (client.hasData() || decisiveTypes.includes(type)))
    violated('two histories never mix', `${server.host} accepts ${type} from ${client.host}`)
}
