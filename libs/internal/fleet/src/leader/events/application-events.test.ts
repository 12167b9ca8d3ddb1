import { describeEvent } from '@cluster/fleet-api'
import type { Application, ApplicationState, RevisionRecord } from '@cluster/rollout'
import { expect, it } from 'vitest'
import { deriveApplicationEvents } from './application-events.ts'

const first: RevisionRecord = { number: 1, sha256: '', atMs: 0, user: 'anna', cause: { kind: 'apply' } }
const second = { ...first, number: 2, user: 'ben' }
const failed = {
  ...second,
  failure: { unit: 'web@4.service', reason: { kind: 'ready-timeout', timeoutMs: 120_000 } as const },
}
const at = (state: ApplicationState, ...revisions: RevisionRecord[]): Application => ({ state, revisions, scale: {} })

it('tells who committed each revision, each state, and a failure once', () => {
  const values = [
    undefined,
    at('done', first),
    at('rolling', first, second),
    at('rolling', first, second),
    at('rolling-back', first, failed),
    at('rolled-back', first, failed),
    undefined,
  ]
  const events = values.slice(1).flatMap((after, index) => deriveApplicationEvents(values[index], after))
  expect(events.map(({ fact }) => describeEvent(fact))).toEqual([
    'revision 1 by anna: apply',
    'revision 1 is done',
    'revision 2 by ben: apply',
    'revision 2 is rolling back: web@4.service: not ready after 120 s',
    'revision 2 is rolled back',
    'destroyed',
  ])
})

it('tells once that a revision fails after its update', () => {
  const [well, failing] = [at('done', first, second), at('done', first, failed)]
  expect(
    [well, failing].map((before) => deriveApplicationEvents(before, failing).map(({ fact }) => describeEvent(fact))),
  ).toEqual([['revision 2 is failing after its update: web@4.service: not ready after 120 s'], []])
})
