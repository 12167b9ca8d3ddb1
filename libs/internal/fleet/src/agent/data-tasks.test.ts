import type { BackupRecord } from '@cluster/rollout'
import { expect, it } from 'vitest'
import { ordersOf } from './data-tasks.ts'

const recordOf = (application: string, unit: string, more?: Partial<BackupRecord>): BackupRecord => ({
  set: {
    application,
    unit,
    units: [unit],
    writers: [unit],
    places: [],
    excluded: [],
    schedule: 'daily',
    mode: 'stop',
    keep: {},
    pauseMs: 1,
  },
  sinceMs: 0,
  copies: [],
  ...more,
})

const [first, second] = [recordOf('shop', 'db@1.service'), recordOf('shop', 'db@2.service')]
const running = new Map([
  ['db@1.service', { loadState: 'loaded', activeState: 'active', subState: 'running', hash: '' }],
])

it.each([
  ['starting', ['db@1.service']],
  ['failing', ['db@1.service']],
  ['passing', []],
  [undefined, []],
] as const)('while the health of a writer is %s, a backup must not stop %j', (status, starting) => {
  expect(ordersOf(first, running, () => ({ health: status && { status } }), [first]).starting).toEqual(starting)
})

it('the sets of an application take turns in creating its repository, until one has a backup', () => {
  const latest = { id: '', atMs: 0 }
  const ordersAmong = (...all: BackupRecord[]) => ordersOf(second, running, () => ({}), all)
  expect(ordersAmong(second, recordOf('blog', 'a.service', { latest }))).toMatchObject({
    mayCreateRepository: true,
    createAfterMs: 0,
  })
  expect(ordersAmong(first, second).createAfterMs).toBeGreaterThan(0)
  expect(ordersAmong({ ...first, latest }, second).mayCreateRepository).toBe(false)
})

it.each<Partial<BackupRecord>>([{ latest: { id: '', atMs: 0 } }, { hasRepository: true }])(
  'no set creates a repository if it, or another set of its application, has %j',
  (known) => {
    const mayCreate = (own: BackupRecord, other: BackupRecord) =>
      ordersOf(own, running, () => ({}), [own, other]).mayCreateRepository
    expect([mayCreate({ ...first, ...known }, second), mayCreate(first, { ...second, ...known })]).toEqual([
      false,
      false,
    ])
  },
)
