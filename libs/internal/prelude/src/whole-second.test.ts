import { expect, it } from 'vitest'
import { msUntilWholeSecond } from './whole-second.ts'

it.each([
  [0, 1000],
  [7250, 750],
  [8002, 998],
  // The timer has fired early, and must not fire again for the same second.
  [7999, 1001],
])('at %d ms, the next whole second is %d ms away', (nowMs, ms) => expect(msUntilWholeSecond(nowMs)).toBe(ms))
