import { expect, it } from 'vitest'
import { RingOutbox } from './outbox.ts'
import { MessageReceiver } from './records.ts'
import { createRingMemory, RingReader, RingWriter } from './ring.ts'

it('an outbox keeps its order and counts the queued bytes while the consumer is slow', () => {
  const memory = createRingMemory(4096, 'local')
  const wake = { signal: () => undefined }
  const outbox = new RingOutbox(new RingWriter(memory, wake))
  const receiver = new MessageReceiver(new RingReader(memory, wake))
  const count = 10_000
  const read: number[] = []
  for (let at = 0; at < count; at += 1) {
    const data = new Uint8Array(at % 50)
    outbox.sendEntry({ index: at, term: 1, kind: 'command', data })
    if (at % 2 === 0) outbox.flush()
    if (at % 3 === 0 && receiver.next()) read.push(receiver.view.getFloat64(receiver.offset, true))
    receiver.reader.release(receiver.reader.position)
  }
  expect(outbox.waitingBytes).toBeGreaterThan(100_000)
  while (outbox.flush()) {
    while (receiver.next()) read.push(receiver.view.getFloat64(receiver.offset, true))
    receiver.reader.release(receiver.reader.position)
  }
  expect([outbox.waitingBytes, outbox.isEmpty]).toEqual([0, true])
  expect(read).toEqual(Array.from({ length: count }, (_, at) => at))
})

it('an outbox publishes a quiet message, and wakes the consumer only for another one', () => {
  const memory = createRingMemory(4096, 'local')
  let wakeUps = 0
  const outbox = new RingOutbox<{ type: string }>(new RingWriter(memory, { signal: () => void wakeUps++ }))
  const reader = new RingReader(memory, { signal: () => undefined })
  const wakeUpsAfter = (...sends: readonly ('send' | 'sendQuietly')[]): number => {
    for (const send of sends) outbox[send]({ type: 'report' })
    outbox.flush()
    return wakeUps
  }
  expect([wakeUpsAfter('sendQuietly'), reader.hasNext()]).toEqual([0, true])
  expect([wakeUpsAfter('send', 'sendQuietly'), wakeUpsAfter('sendQuietly')]).toEqual([1, 1])
})

it('an outbox wakes the consumer when an entry must wait for the room that quiet messages take', () => {
  let wakeUps = 0
  const writer = new RingWriter(createRingMemory(4096, 'local'), { signal: () => void wakeUps++ })
  const outbox = new RingOutbox<{ type: string }>(writer)
  for (let count = 0; count < 4; count++) outbox.sendQuietly({ type: 'x'.repeat(900) })
  outbox.flush()
  expect(wakeUps).toBe(0)
  outbox.sendEntry({ index: 1, term: 1, kind: 'command', data: new Uint8Array(900) })
  expect([outbox.flush(), wakeUps]).toEqual([false, 1])
})
