import { InvariantError } from '@cluster/prelude'
import { defaultPolicy } from '@cluster/scheduler'
import { runSync } from '@cluster/scheduler/internal'
import { expect, it } from 'vitest'
import { viewOf } from '../../../test/secret-views.ts'
import { createRolloutPlanner } from './rollout-planner.ts'

it('a broken invariant in one application is reported, and the others go on', () => {
  const record = (sha256: string) => {
    const revision = { number: 1, sha256: sha256.repeat(64), atMs: 0, user: 'test', cause: { kind: 'apply' } }
    return JSON.stringify({ state: 'rolling', revisions: [revision], scale: {} })
  }
  const view = viewOf({ 'apps/blog': record('a'), 'apps/shop': record('b') })
  const get = (sha256: string) => {
    if (sha256.startsWith('a')) throw new InvariantError('a bug of the planner')
    return { groups: [], sources: [] }
  }
  const failed: string[] = []
  const { plan, agenda } = createRolloutPlanner(view, {
    policy: defaultPolicy,
    revisions: { get, isLoading: () => false },
    lossConfirmedAtMs: () => undefined,
    machineTtlMs: 5000,
    onFailure: (_, { scope }) => failed.push(scope),
  })
  expect(runSync(plan(view, 0, 0)).map(([scope]) => scope)).toEqual(['application shop'])
  expect(failed).toEqual(['application blog'])
  expect(agenda.nextWakeAtMs()).toBe(30_000)
})
