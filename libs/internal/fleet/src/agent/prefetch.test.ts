import { seededRandom } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { FleetError } from '../errors.ts'
import { createPrefetcher } from './prefetch.ts'

/** Begins the fetch for a unit with secrets and files. Its first `failures` attempts find the secret withheld. */
function start(failures: number) {
  const clock = createManualClock()
  const state = { failures, attempts: 0, hasFiles: false, wasReported: false }
  const prefetcher = createPrefetcher({
    secretSets: {
      async install() {
        if (++state.attempts <= state.failures) throw new FleetError('fleet/secret-withheld', 'waits')
      },
    },
    fileSets: {
      async install() {
        state.hasFiles = true
      },
    },
    units: { pullImage: () => expect.unreachable() },
    events: { prefetchFailed: () => undefined },
    onChange(): void {
      state.wasReported ||= prefetcher.reports().get('a.service')?.reason !== undefined
    },
    clock,
    random: seededRandom(1),
  })
  const needs = { secretSet: { sha256: 'set', names: ['pw'] }, fileSet: 'files', images: [], areImagesRequired: true }
  const isWaiting = (): boolean => prefetcher.update(new Map([['a.service', { ...needs, hash: 'text' }]])).size > 0
  isWaiting()
  return { clock, state, prefetcher, isWaiting }
}

it.each([
  [2, false],
  [3, true],
])('a fetch that succeeds after %i failures has reported a failure: %s', async (failures, wasReported) => {
  const { clock, state } = start(failures)
  await clock.advance(60_000)
  expect(state).toMatchObject({ wasReported, hasFiles: true })
})

it('a secret that was withheld for ten minutes arrives within seconds of the remedy', async () => {
  const { clock, state, isWaiting } = start(Number.POSITIVE_INFINITY)
  await clock.advance(600_000)
  expect(isWaiting()).toBe(true)
  state.failures = 0
  await clock.advance(5000)
  expect(isWaiting()).toBe(false)
})

it('nothing more is fetched for a unit that has left', async () => {
  const { clock, state, prefetcher } = start(1)
  prefetcher.update(new Map())
  await clock.advance(60_000)
  expect(state.attempts).toBe(1)
})
