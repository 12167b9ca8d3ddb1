import { getEventListeners } from 'node:events'
import { expect, it } from 'vitest'
import type { Clock } from './ports.ts'
import { createTrigger } from './trigger.ts'

/** Sleeps last until their signal fires, or for ever. */
const clock: Clock = {
  nowMs: () => 0,
  monotonicMs: () => 0,
  sleep: (_ms, signal) =>
    new Promise((resolve) => {
      if (signal?.aborted === true) resolve()
      signal?.addEventListener('abort', () => resolve(), { once: true })
    }),
}
const never = new AbortController().signal

it('wakes the waiter, and keeps at most one notification for a later wait', async () => {
  const trigger = createTrigger(clock)
  const waiting = trigger.wait(1000, never)
  trigger.notify()
  await waiting
  trigger.notify()
  trigger.notify()
  await trigger.wait(1000, never)
  let isAwake = false
  const stop = new AbortController()
  const next = trigger.wait(1000, stop.signal).then(() => {
    isAwake = true
  })
  await Promise.resolve()
  expect(isAwake).toBe(false)
  stop.abort()
  await next
})

it('does not wait for a time that has passed', () => createTrigger(clock).wait(0, never))

it('leaves nothing on a signal that outlives the wait', async () => {
  const trigger = createTrigger(clock)
  const waiting = trigger.wait(1000, never)
  trigger.notify()
  await waiting
  expect(getEventListeners(never, 'abort')).toEqual([])
})
