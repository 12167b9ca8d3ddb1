import type { HttpPeer } from '@cluster/http'
import { systemTimers } from '@cluster/replica/internal/parts'
import { expect, it } from 'vitest'
import { createCallQueue } from './call-queue.ts'

const from = (address: string): HttpPeer => ({ kind: 'tcp', address, port: 1 })
const callOf = (peer: HttpPeer, signal = new AbortController().signal) => ({ peer, signal, metadata: () => undefined })

it('gives an address the same share, however many connections it opens', async () => {
  const queue = createCallQueue(systemTimers)
  const order: string[] = []
  await Promise.all([...'aaaaaabb'].map((address) => queue(callOf(from(address)), () => order.push(address))))
  expect(order.join('')).toBe('aaababaa')
})

it('refuses large requests beyond its memory, until a waiting one is cancelled', async () => {
  const queue = createCallQueue(systemTimers)
  const [peer, leaving, large] = [from('a'), new AbortController(), 40 * 2 ** 20]
  const ask = (bytes: number, signal?: AbortSignal) =>
    queue(callOf(peer, signal), () => 'ran', bytes).catch((error) => error.code ?? error)
  const before = [ask(0), ask(0), ask(large, leaving.signal), ask(large), ask(100)]
  leaving.abort('left')
  expect(await Promise.all([...before, ask(large)])).toEqual([
    'ran',
    'ran',
    'left',
    'grpc/resource-exhausted',
    'ran',
    'ran',
  ])
})

it('runs no task of a call that has ended, whether it had to wait or not', async () => {
  const queue = createCallQueue(systemTimers)
  const call = callOf(from('a'), AbortSignal.abort('left'))
  const outcomes = Array.from({ length: 3 }, () => queue(call, () => 'ran').catch((reason) => reason))
  expect(await Promise.all(outcomes)).toEqual(['left', 'left', 'left'])
})

it('lets small requests wait although large ones fill its memory', async () => {
  const queue = createCallQueue(systemTimers)
  const sizes = [0, 0, 64 * 2 ** 20, 100]
  expect(await Promise.all(sizes.map((bytes) => queue(callOf(from('a')), () => bytes, bytes)))).toEqual(sizes)
})
