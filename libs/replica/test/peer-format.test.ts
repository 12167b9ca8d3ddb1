import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { expect, it } from 'vitest'
import { decodePeerMessage, encodePeerMessage } from '../src/transport/peer-wire.ts'
import type { PeerMessage } from '../src/transport/peers.ts'

it('the example in docs/formats/peer.md is what members read and write', () => {
  const lines = readMarkedBlocks('formats/peer.md').get('example:append-entries')?.split('\n') ?? []
  const bytes = Buffer.concat(
    lines.map((line) => (line.startsWith('{') ? Buffer.from(line) : Buffer.from(line.replace(/#.*| /g, ''), 'hex'))),
  )
  const message = decodePeerMessage(bytes)
  const entries = [{ index: 8, term: 2, kind: 'command', data: Uint8Array.of(0xca, 0xfe) }]
  expect(message).toMatchObject({ from: 'a1', to: 'b2', entries })
  expect(Buffer.concat(encodePeerMessage(message))).toEqual(bytes)
})

const data = Uint8Array.of(1, 2, 3)
const route = { from: 'a1', to: 'b2', term: 2 }
const entry = { index: 8, term: 2, kind: 'command', data } as const

it.each<PeerMessage>([
  { type: 'append-entries', ...route, previousIndex: 7, previousTerm: 2, commit: 7, entries: [entry] },
  { type: 'proposals', ...route, origin: 1, oldest: 1, first: 1, ageMsMax: 1000, data: [data] },
  { type: 'forward-proposal', ...route, kind: 'command', data },
])('the log entries of a $type message do not refer to the buffer that it was read into', (message) => {
  const frame = Buffer.concat(encodePeerMessage(message))
  const decoded = decodePeerMessage(frame)
  frame.fill(0)
  expect(decoded).toEqual(message)
})

function decodeData(sent: Uint8Array) {
  const frame = Buffer.concat(encodePeerMessage({ type: 'forward-proposal', ...route, kind: 'command', data: sent }))
  const decoded = decodePeerMessage(frame)
  frame.fill(0)
  if (decoded.type !== 'forward-proposal') throw new Error(`decoded as ${decoded.type}`)
  return decoded.data
}

it('small entries share their memory', () => {
  const buffers = new Set(Array.from({ length: 100 }, () => decodeData(data).buffer))
  expect(buffers.size).toBeLessThanOrEqual(2)
})

it('a large entry is copied too', () => {
  expect(decodeData(new Uint8Array(100_000).fill(7)).every((byte) => byte === 7)).toBe(true)
})
