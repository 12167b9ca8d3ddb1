import { toRevision } from '@cluster/kv/internal'
import { expect, it } from 'vitest'
import { createKeyspace } from '../../registry/keyspace.ts'
import { createClusterViewReader } from '../../registry/view-reader.ts'
import { createGarbageCollector } from './garbage-collector.ts'

const keyspace = createKeyspace('/f')
const viewOf = (entries: Readonly<Record<string, string>>, revision = 1) =>
  createClusterViewReader(keyspace).read(
    Object.entries(entries).map(([key, value]) => ({ key: `/f/${key}`, value, revision: toRevision(revision) })),
    toRevision(revision),
  )

it('an unreferenced text is garbage after its grace period, which a new write restarts', () => {
  const garbageCollector = createGarbageCollector({ textGraceMs: 100, leftoverGraceMs: 10 })
  const entries = { 'unit/aa': '{"Raw":"[A]\\n"}' }
  expect(garbageCollector.due(viewOf(entries), 0)).toEqual([])
  expect(garbageCollector.due(viewOf(entries), 100)).toEqual([{ kind: 'text', hash: 'aa', revision: 1 }])
  expect(garbageCollector.due(viewOf(entries, 2), 110)).toEqual([])
})

it('a target state without a unit may be one that is being created, for a while', () => {
  const garbageCollector = createGarbageCollector({ textGraceMs: 100, leftoverGraceMs: 10 })
  const entries = { 'job/a.service/target-state': 'launched' }
  expect(garbageCollector.due(viewOf(entries), 0)).toEqual([])
  expect(garbageCollector.due(viewOf(entries), 10)).toEqual([
    { kind: 'leftovers', unit: 'a.service', keys: [{ key: '/f/job/a.service/target-state', revision: 1 }] },
  ])
  // Written again: somebody is creating the unit at last.
  expect(garbageCollector.due(viewOf(entries, 2), 15)).toEqual([])
  expect(garbageCollector.due(viewOf({}), 20)).toEqual([])
})
