import { describe, expect, it } from 'vitest'
import { createMachineLossDetector } from './machine-losses.ts'

const losses = () => createMachineLossDetector({ ttlMs: 6000, deletedGraceMs: 2000 })

describe('the loss of a machine', () => {
  it('is confirmed at once if its key expired while the store was healthy for a whole TTL', () => {
    const machines = losses()
    machines.vanished('m', { how: 'expired', atMs: 10_000, healthySinceMs: 4000 })
    expect(machines.confirmedAtMs('m', 4000)).toBe(10_000)
    expect(machines.wasWatched('m', 10_000)).toBe(true)
  })

  it('waits a TTL from the recovery of the store when the store had been away shortly before', () => {
    const machines = losses()
    machines.vanished('m', { how: 'expired', atMs: 10_000, healthySinceMs: 9900 })
    expect(machines.confirmedAtMs('m', 9900)).toBe(15_900)
    expect(machines.wasWatched('m', 20_000)).toBe(false)
  })

  it.each([
    ['long before', [1000], 10_000],
    ['shortly before', [9000], 15_000],
    ['again while it waited', [9000, 14_000], 20_000],
    ['all the time', Array.from({ length: 100 }, (_, second) => 1000 * second), 46_000],
    ['only after the loss was confirmed', [12_000], 10_000],
  ])('waits for a TTL without lateness, within a limit, if this process was late %s', (_, times, confirmedAtMs) => {
    const machines = losses()
    machines.vanished('m', { how: 'expired', atMs: 10_000, healthySinceMs: 0 })
    for (const atMs of times) machines.wasLate(atMs - 500, atMs)
    expect(machines.confirmedAtMs('m', 0)).toBe(confirmedAtMs)
  })

  it('after an outage of the store, also waits for a TTL without lateness', () => {
    const machines = losses()
    machines.wasLate(13_000, 14_000)
    expect(machines.confirmedAtMs('m', 10_000)).toBe(20_000)
  })

  it('is not decided while the store is away', () => {
    const machines = losses()
    machines.vanished('m', { how: 'expired', atMs: 10_000, healthySinceMs: undefined })
    expect(machines.confirmedAtMs('m', undefined)).toBeUndefined()
    expect(machines.confirmedAtMs('never-seen', undefined)).toBeUndefined()
  })

  it('by a deleted key leaves a living machine a moment to write it again', () => {
    const machines = losses()
    machines.vanished('m', { how: 'deleted', atMs: 10_000, healthySinceMs: 0 })
    expect(machines.confirmedAtMs('m', 0)).toBe(12_000)
    machines.returned('m')
    expect(machines.wasWatched('m', 20_000)).toBe(false)
  })

  it('by a deleted key leaves that moment also just before a TTL has passed since an outage', () => {
    const machines = losses()
    machines.vanished('m', { how: 'deleted', atMs: 5990, healthySinceMs: 0 })
    expect(machines.confirmedAtMs('m', 0)).toBe(7990)
  })

  it('that was not observed is confirmed after one TTL with a healthy store', () => {
    const machines = losses()
    expect(machines.confirmedAtMs('m', 1000)).toBe(7000)
    machines.vanished('m', { how: 'expired', atMs: 10_000, healthySinceMs: 0 })
    machines.resynced()
    expect(machines.confirmedAtMs('m', 10_500)).toBe(16_500)
  })
})
