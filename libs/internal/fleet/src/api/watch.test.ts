import { expect, it } from 'vitest'
import { joinIntoChunks } from './watch.ts'

it('limits a chunk by its length, so that a client that stops reading holds no copy of all unit files', () => {
  const [small, large] = ['s'.repeat(1024), 'L'.repeat(100 * 1024)]
  const events = [...Array.from({ length: 65 }, () => small), large, large, small]
  const chunks = [...joinIntoChunks(events)]
  expect(chunks.map(({ length }) => length / 1024)).toEqual([64, 101, 100, 1])
  expect(chunks.join('')).toBe(events.join(''))
})
