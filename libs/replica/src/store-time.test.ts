import { expect, it } from 'vitest'
import { createStoreTime } from './store-time.ts'

const startMs = Date.UTC(2026, 10, 21)

/** A clock that the test sets, and the store's time by it, relative to the start. */
function timeAt() {
  let elapsedMs = 0
  const time = createStoreTime({ nowMs: () => startMs + elapsedMs, monotonicMs: () => elapsedMs })
  return {
    pass: (ms: number) => {
      elapsedMs += ms
    },
    follow: (ms: number) => time.follow(startMs + ms),
    now: () => time.nowMs() - startMs,
  }
}

it('follows a leader whose clock shows something else', () => {
  const { now, pass, follow } = timeAt()
  follow(60_000)
  expect(now()).toBe(60_000)
  pass(1000)
  follow(61_000)
  expect(now()).toBe(61_000)
})

it('does not go back for a message that waited while the process stood still', () => {
  const { now, pass, follow } = timeAt()
  follow(0)
  // Sent after one second, read after five: keys written now would end four seconds early.
  pass(5000)
  follow(1000)
  expect(now()).toBe(5000)
})

it('goes back when the leader says so again and again', () => {
  const { now, pass, follow } = timeAt()
  follow(0)
  for (let second = 1; second <= 3; second += 1) {
    pass(1000)
    follow(second * 1000 - 600)
  }
  expect(now()).toBe(2400)
})
