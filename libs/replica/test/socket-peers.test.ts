import { type FrameStreamAdmission, openFrameStream, serveFrameStreams } from '@cluster/http'
import { emptyConfiguration } from '@cluster/raft/internal'
import { afterEach, expect, it, vi } from 'vitest'
import { decodePeerMessage, encodePeerMessage } from '../src/transport/peer-wire.ts'
import type { MembershipView, PeerMessage } from '../src/transport/peers.ts'
import { openSocketTransport, type SocketTransport } from '../src/transport/socket-peers.ts'

// A later release, which also speaks the version of this one.
vi.mock('../src/transport/peer-wire.ts', async (load) => ({ ...(await load<object>()), supportedWireVersions: [2, 1] }))

const listen = { kind: 'tcp', host: '127.0.0.1', port: 0 } as const
const closers: (() => Promise<void>)[] = []
afterEach(async () => {
  await Promise.all(closers.splice(0).map((close) => close()))
})

async function open(silenceTimeoutMs?: number): Promise<SocketTransport> {
  const peers = await openSocketTransport({ listen: [{ address: listen }], say: () => undefined, silenceTimeoutMs })
  closers.push(peers.close)
  return peers
}

/** What a member knows: itself, and others by their URLs. */
const newsOf = (self: string, urls: Readonly<Record<string, string>>): MembershipView => ({
  self,
  clusterId: 'c1',
  configuration: emptyConfiguration,
  members: Object.entries(urls).map(([id, url]) => ({ id, peerUrls: [url] })),
  removed: [],
  rendered: '[]',
})
const status = { term: 1, commit: 2, applied: 2, lastIndex: 2, voters: [] }
const urlOf = (peers: SocketTransport): string => peers.listeners[0]?.url ?? ''
const ping = (from: string, to: string): PeerMessage => ({ type: 'heartbeat', from, to, term: 1, commit: 0, round: 1 })
const generous = { timeout: 20_000, interval: 10 }

it('answers a leader of which this member has not heard yet', async () => {
  const [late, leader] = [await open(), await open()]
  late.know(newsOf('a1', { a1: urlOf(late) }), () => status)
  leader.know(newsOf('d4', { a1: urlOf(late), d4: urlOf(leader) }), () => status)
  // Again and again, as Raft does: a message is lost with a stream that takes too long to open.
  const talk = (from: SocketTransport, to: SocketTransport, message: PeerMessage) => () => {
    from.send(message)
    return to.take()
  }
  await expect.poll(talk(leader, late, ping('d4', 'a1')), generous).toMatchObject({ from: 'd4' })
  await expect.poll(talk(late, leader, ping('a1', 'd4')), generous).toMatchObject({ from: 'a1' })
})

it('lists a member whose addition Raft has not read yet when the request arrives', async () => {
  const peers = await open()
  peers.know(newsOf('a1', {}), () => status)
  peers.onMessage(() => setImmediate(() => peers.know({ ...newsOf('a1', {}), rendered: '["b2"]' }, () => status)))
  expect(await (await fetch(`${urlOf(peers)}/members`)).json()).toEqual(['b2'])
})

it('opens streams anew on which nothing comes back, as after a cut', async () => {
  let opened = 0
  const receive = (): FrameStreamAdmission => {
    opened += 1
    return { kind: 'accept', onFrame: () => undefined, onClose: () => undefined }
  }
  const protocol = 'cluster-peer'
  const silent = await serveFrameStreams({ listen, protocol, frameBytesMax: 1000, receive, answer: () => undefined })
  closers.push(() => silent.close(0))
  const peers = await open(50)
  peers.know(newsOf('a1', { b2: silent.url }), () => status)
  const sending = setInterval(() => peers.send(ping('a1', 'b2')), 5)
  try {
    // Two at once, and again.
    await expect.poll(() => opened, generous).toBeGreaterThan(3)
  } finally {
    clearInterval(sending)
  }
})

it('offers the previous format version to a member that refuses the latest', async () => {
  const heard: string[] = []
  const old = await serveFrameStreams({
    ...{ listen, protocol: 'cluster-peer', frameBytesMax: 1000, answer: () => undefined },
    receive: (headers) =>
      headers['x-format'] === '1'
        ? { kind: 'accept', onFrame: (frame) => heard.push(decodePeerMessage(frame).type), onClose: () => undefined }
        : { kind: 'refuse', status: 412, reason: 'this member knows 1' },
  })
  closers.push(() => old.close(0))
  const peers = await open()
  peers.know(newsOf('a1', { b2: old.url }), () => status)
  const talk = (): number => {
    peers.send(ping('a1', 'b2'))
    return heard.length
  }
  await expect.poll(talk).toBeGreaterThan(40)
  expect(new Set(heard)).toEqual(new Set(['heartbeat']))
})

it('hears from a stream only what its member says, and of nobody that it is excluded', async () => {
  const peers = await open()
  peers.know(newsOf('a1', { a1: urlOf(peers) }), () => status)
  const send = async (message: PeerMessage): Promise<void> => {
    let isClosed = false
    const headers = { 'X-Format': '1', 'X-Cluster': 'c1', 'X-From': 'b2', 'X-To': 'a1', 'X-Channel': 'control' }
    const onClose = (): void => {
      isClosed = true
    }
    const stream = await openFrameStream({
      url: urlOf(peers),
      protocol: 'cluster-peer',
      headers,
      timeoutMs: 20_000,
      onClose,
    })
    if (stream.kind === 'open') stream.sender.send(encodePeerMessage(message))
    await expect.poll(() => isClosed || peers.hasMessage(), generous).toBe(true)
  }
  await send({ type: 'excluded', from: 'b2', to: 'a1', why: 'removed' })
  await send(ping('c3', 'a1'))
  expect(peers.hasMessage()).toBe(false)
  await send(ping('b2', 'a1'))
  expect(peers.take()).toMatchObject({ from: 'b2' })
})

it.each([
  [410, 'Gone', undefined],
  [409, 'Conflict', undefined],
  [410, 'member a1 was removed from cluster c2', undefined],
  [409, 'member a1 of cluster c1 has lost its log', undefined],
  [410, 'member a1 was removed from cluster c1', 'removed'],
])('a member with a log that is refused with %i "%s" reports the exclusion %s', async (code, reason, why) => {
  const receive = (): FrameStreamAdmission => ({ kind: 'refuse', status: code, reason })
  const other = await serveFrameStreams({
    listen,
    protocol: 'cluster-peer',
    frameBytesMax: 1000,
    receive,
    answer: () => undefined,
  })
  closers.push(() => other.close(0))
  const peers = await open()
  peers.know(newsOf('a1', { b2: other.url }), () => status)
  await expect.poll(() => peers.problems?.()['member b2'], generous).toContain(reason)
  expect(peers.take()).toEqual(why && { type: 'excluded', from: 'b2', to: 'a1', why })
})
