import { readMarkedBlocks } from '@cluster/testing/support/guide-blocks'
import { expect, it } from 'vitest'
import { decodePeerMessage, encodePeerMessage } from '../src/transport/peer-wire.ts'

it('the example in docs/formats/peer.md is what members read and write', () => {
  const lines = readMarkedBlocks('formats/peer.md').get('example:append-entries')?.split('\n') ?? []
  const bytes = Buffer.concat(
    lines.map((line) => (line.startsWith('{') ? Buffer.from(line) : Buffer.from(line.replace(/#.*| /g, ''), 'hex'))),
  )
  const message = decodePeerMessage(bytes)
  const entries = [{ index: 8, term: 2, kind: 'command', data: Buffer.from('cafe', 'hex') }]
  expect(message).toMatchObject({ from: 'a1', to: 'b2', entries })
  expect(Buffer.concat(encodePeerMessage(message))).toEqual(bytes)
})
