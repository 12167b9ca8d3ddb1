import { expect, it } from 'vitest'
import { createClusterTime } from './cluster-time.ts'

const startMs = Date.UTC(2026, 10, 21)

/** A clock that the test sets, and the store's time by it, relative to the start. */
function timeAt() {
  let elapsedMs = 0
  const time = createClusterTime({ nowMs: () => startMs + elapsedMs, monotonicMs: () => elapsedMs })
  return {
    pass: (ms: number) => {
      elapsedMs += ms
    },
    follow: (ms: number, withinMs = 0) => time.follow(startMs + ms, withinMs),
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

it('does not go back for answers that waited while the process stood still', () => {
  const { now, pass, follow } = timeAt()
  pass(9000)
  for (const askedMs of [1000, 2000, 3000, 4000]) follow(askedMs, 9000 - askedMs)
  expect(now()).toBe(9000)
})

it('goes back only as far as an answer proves', () => {
  const { now, pass, follow } = timeAt()
  pass(60_000)
  follow(1000, 2000)
  expect(now()).toBe(3000)
  follow(2400, 10)
  expect(now()).toBe(2410)
})

it('never follows a leader back to before a time in the log', () => {
  const time = createClusterTime({ nowMs: () => startMs, monotonicMs: () => 0 })
  time.notBefore(startMs - 1000)
  time.follow(startMs - 60_000, 0)
  expect(time.nowMs()).toBe(startMs - 1000)
})
