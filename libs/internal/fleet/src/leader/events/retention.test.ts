import { toRevision } from '@cluster/kv/internal'
import { expect, it } from 'vitest'
import type { StoredEventLog } from '../../registry/event-store.ts'
import { createKeyspace } from '../../registry/keyspace.ts'
import { createClusterViewReader } from '../../registry/view-reader.ts'
import { planRetention } from './retention.ts'

const dayMs = 86_400_000
const keyspace = createKeyspace()
const revision = toRevision(1)
const view = createClusterViewReader(keyspace).read(
  [{ key: keyspace.jobObject('a.service'), value: '', revision }],
  revision,
)

const logOf = (subject: string, atMs: number, sizeBytes = 100): StoredEventLog => ({
  subjectKind: 'unit',
  subject,
  events: [{ atMs, fact: { kind: 'ready' } }],
  revision,
  sizeBytes,
})

it('events stay as long as their unit, and 14 days longer', () => {
  const logs = [logOf('a.service', 0), logOf('old.service', 85 * dayMs), logOf('recent.service', 87 * dayMs)]
  expect(planRetention(logs, view, 100 * dayMs).expired.map(({ subject }) => subject)).toEqual(['old.service'])
})

it('of more than 32 MiB the oldest go first', () => {
  const logs = Array.from({ length: 5000 }, (_, at) => logOf(`${at}.service`, at, 8192))
  const { expired, keptBytes } = planRetention(logs, view, dayMs)
  expect(keptBytes).toBeLessThan(32 * 1024 * 1024)
  expect(expired).toEqual(logs.slice(0, 5000 - keptBytes / 8192))
})
