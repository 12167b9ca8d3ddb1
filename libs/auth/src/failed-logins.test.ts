import { expect, it } from 'vitest'
import { createFailedLoginTracker, rateLimitKeyForAddress } from './failed-logins.ts'

it('the wait begins with the tenth failure, doubles up to five minutes, and is forgotten after two hours', () => {
  const failed = createFailedLoginTracker()
  const waits = Array.from({ length: 20 }, () => {
    failed.add(['eve'], 5000)
    return failed.waitMs(['ann', 'eve'], 5000) / 1000
  })
  expect(waits).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300])
  expect([failed.waitMs(['ann'], 5000), failed.waitMs(['eve'], 305_000)]).toEqual([0, 0])
  failed.add(['eve'], 7_205_000)
  expect(failed.waitMs(['eve'], 7_205_000)).toBe(0)
})

it('only the latest keys are kept', () => {
  const failed = createFailedLoginTracker(2)
  for (const key of `${'ab'.repeat(10)}ac`) failed.add([key], 0)
  expect([failed.waitMs(['a'], 0), failed.waitMs(['b'], 0)]).toEqual([2000, 0])
})

it.each([
  ['10.0.0.1', '10.0.0.1'],
  ['::ffff:10.0.0.1', '10.0.0.1'],
  ['2001:db8:1:2:3:4:5:6', '2001:db8:1:2'],
  ['2001:db8::3:4:5:6', '2001:db8:0:0'],
  ['2001::2:3:4:5:6', '2001:0:0:2'],
  ['::1', '0:0:0:0'],
])('%s counts as %s', (address, source) => expect(rateLimitKeyForAddress(address)).toBe(source))
