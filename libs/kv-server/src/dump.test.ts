import { silentLogger } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { dumpEntries } from './dump.ts'

it.each([
  [['/a/b', '/a/c'], []],
  [['/a', '/a/b', '/a/c'], [{ count: 2, first: '/a/b' }]],
])('a dump of %j reports the keys that it leaves out', async (keys, expected) => {
  const warnings: unknown[] = []
  const entries = keys.map((key) => ({ key, value: '', revision: 1, createdRevision: 1 }))
  await dumpEntries({ revision: 1, entries }, 0, { ...silentLogger, warn: (_, fields) => void warnings.push(fields) })
  expect(warnings).toEqual(expected)
})
