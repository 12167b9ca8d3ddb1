import { expect, it } from 'vitest'
import { createHandle, type Handle } from './handle.ts'

it('releases once, with the argument of the first call, and makes every call wait for that', async () => {
  const calls: unknown[] = []
  const handle = createHandle(async (graceMs?: number) => void calls.push(graceMs))
  const first = handle.close(5)
  expect(handle.close(0)).toBe(first)
  expect(handle[Symbol.asyncDispose]()).toBe(first)
  expect(calls).toEqual([5])
  await first
})

it('releases once if the release itself calls close', async () => {
  let calls = 0
  const handle: Handle = createHandle(() => {
    if (++calls === 1) void handle.close()
  })
  await handle.close()
  expect(calls).toBe(1)
})

it('rejects every call if the release throws', async () => {
  const handle = createHandle(() => {
    throw new Error('disk failed')
  })
  await expect(handle.close()).rejects.toThrow('disk failed')
  await expect(handle.close()).rejects.toThrow('disk failed')
})
