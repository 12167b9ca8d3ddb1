import { expect, it } from 'vitest'
import { findLeaseViolations } from './lease-clients.ts'

const first = { fromMs: 0, untilMs: 4000 }

it.each([
  ['holders that follow each other', [{ fromMs: 4100, untilMs: 8000 }, first], 9000, []],
  ['an answer that came after its deadline', [first, { fromMs: 3000, untilMs: 2900 }], 9000, []],
  ['two holders at once', [first, { fromMs: 3900, untilMs: 8000 }], 9000, [/taken again 100 ms before/]],
  ['an expiry despite a renewal', [{ ...first, lostAtMs: 3000 }], 9000, [/gone 1000 ms before/]],
  ['a lock that never expires', [first], 100_000, [/has not expired/]],
])('the check of leases judges %s', (_, tenures, endMs, expected) =>
  expect(findLeaseViolations(tenures, endMs)).toEqual(expected.map((text) => expect.stringMatching(text))),
)
