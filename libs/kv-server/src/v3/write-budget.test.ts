import fc from 'fast-check'
import { expect, it } from 'vitest'
import { createWriteBudget } from './write-budget.ts'

const [burstBytes, bytesPerSecond] = [8 * 2 ** 20, 32 * 1024]

it('each client has a token bucket of its own, from which a refused write takes nothing', () => {
  const write = fc.record({
    client: fc.constantFrom('a', 'b', 'c'),
    bytes: fc.constantFrom(1, bytesPerSecond, burstBytes / 2, burstBytes, burstBytes + 1),
    pauseSeconds: fc.constantFrom(0, 0, 0, 1, 128, 1000),
  })
  const property = fc.property(fc.array(write, { minLength: 20, maxLength: 40 }), (writes) => {
    const take = createWriteBudget()
    const left = { a: burstBytes, b: burstBytes, c: burstBytes }
    let nowMs = 0
    for (const { client, bytes, pauseSeconds } of writes) {
      nowMs += 1000 * pauseSeconds
      for (const one of ['a', 'b', 'c'] as const)
        left[one] = Math.min(burstBytes, left[one] + pauseSeconds * bytesPerSecond)
      expect(take(client, bytes, nowMs)).toBe(bytes <= left[client])
      if (bytes <= left[client]) left[client] -= bytes
    }
  })
  fc.assert(property)
})
