import { waitForPendingYields, yieldToEventLoop } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { createManualClock } from './manual-clock.ts'

it('stands still while a computation yields to the event loop, if it is told to wait for that', async () => {
  const clock = createManualClock(0, waitForPendingYields)
  const computation = clock.sleep(100).then(async () => {
    for (let slice = 0; slice < 50; slice++) await yieldToEventLoop()
    return clock.nowMs()
  })
  await clock.advance(60_000)
  expect(await computation).toBe(100)
})

it('does not go back when the shorter of two concurrent advances ends last', async () => {
  const clock = createManualClock(0)
  await Promise.all([clock.advance(1000), clock.advance(10)])
  expect(clock.monotonicMs()).toBe(1000)
})
