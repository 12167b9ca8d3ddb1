import type { StoreCommand } from '@cluster/kv-store'
import { expect, it } from 'vitest'
import { createCommandCodec } from './store-machine.ts'

const { heldBytesOf } = createCommandCodec()
const long = 'x'.repeat(100_000)
const swap: StoreCommand = {
  kind: 'compare-and-swap',
  path: `/1/${long}`,
  value: long,
  compare: { value: long, index: undefined },
  deadlineMs: undefined,
  isRefresh: false,
}

it('counts every text that a waiting command holds, so that none of them evades the limit', () => {
  expect(heldBytesOf(swap)).toBeGreaterThan(300_000)
  expect(heldBytesOf({ kind: 'get', path: `/1/${long}`, isRecursive: false, isSorted: false })).toBeGreaterThan(100_000)
})

it('counts nothing for what is no text, and goes on counting', () => {
  expect(heldBytesOf({ ...swap, value: JSON.parse('7') })).toBe(0)
  expect(heldBytesOf({ ...swap, value: JSON.parse('null') })).toBe(0)
})
