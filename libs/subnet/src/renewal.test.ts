import { seededRandom } from '@cluster/prelude'
import { describe, expect, it } from 'vitest'
import { leaseExpiryMs, renewalDelayMs, renewalJitterFraction } from './renewal.ts'

const hourMs = 3_600_000
const none = { next: () => 0 }

describe('renewal', () => {
  it('is due an hour before the end, without jitter', () =>
    expect(renewalDelayMs({ nowMs: 5, endMs: leaseExpiryMs(5), random: none })).toBe(23 * hourMs))
  it('is spread: machines that start together part company', () => {
    const random = seededRandom(1)
    const delays = Array.from({ length: 1_000 }, () => renewalDelayMs({ nowMs: 0, endMs: leaseExpiryMs(0), random }))
    expect(Math.max(...delays)).toBeLessThanOrEqual(23 * hourMs)
    expect(Math.min(...delays)).toBeGreaterThanOrEqual(23 * hourMs * (1 - renewalJitterFraction))
    expect(Math.max(...delays) - Math.min(...delays)).toBeGreaterThan(hourMs)
  })
  it('is at once when it is due', () => {
    expect(renewalDelayMs({ nowMs: 0, endMs: hourMs, random: none })).toBe(0)
    expect(renewalDelayMs({ nowMs: hourMs, endMs: 0, random: none })).toBe(0)
  })
  it('heeds the margin', () =>
    expect(renewalDelayMs({ nowMs: 0, endMs: leaseExpiryMs(0, 600), marginSeconds: 60, random: none })).toBe(540_000))
})
