import { expect, it } from 'vitest'
import { PendingProposals } from './pending-proposals.ts'

const proposal = (number: number, sizeBytes: number): Uint8Array => new Uint8Array(sizeBytes).fill(number, 4, 8)

it('knows how much is under way to the leader', () => {
  const own = new PendingProposals()
  const all = [1, 2, 3, 4].map((number) => proposal(number, number * 100))
  for (const one of all) own.add(one)
  for (let count = 0; count < 3; count += 1) own.markSent()
  expect(own.inflightBytes).toBe(600)
  expect([own.settle(all[0] ?? proposal(0, 8)), own.inflightBytes]).toEqual([true, 500])
  // Another leader: all of it may be lost. What the old one had committed is settled first.
  own.rewind()
  expect([own.settle(proposal(2, 200)), own.inflightBytes]).toEqual([true, 0])
  own.markSent()
  own.markSent()
  expect([own.next, own.inflightBytes]).toEqual([undefined, 700])
  expect([own.clear(), own.inflightBytes, own.clear()]).toEqual([all[3], 0, undefined])
})
