import type { FleetBackup } from '@cluster/fleet-api'
import { describe, expect, it } from 'vitest'
import { type DataTransfer, findWayWithData } from '../data/backups.ts'
import { renderFailedTransfer } from '../data/outcome-text.ts'
import { backupProblem } from './backup-checks.ts'

const [older, newest] = [
  { id: 'a'.repeat(64), atMs: 0 },
  { id: 'b'.repeat(64), atMs: 1000 },
]
const failed = { phase: 'failed', keepsStopped: true, failure: { kind: 'failed', text: 'no' } } as const
const restoreOf = (more: Partial<DataTransfer>): DataTransfer => ({
  ...{ id: '1', kind: 'restore', from: 'm1', to: 'm1', phase: 'install', sinceMs: 0, snapshot: older },
  ...more,
})
const backupWith = (transfer: DataTransfer): FleetBackup => ({
  ...{ unit: 'db.service', application: 'shop', job: 'db-backup.service', units: ['db.service'] },
  ...{ data: [], excluded: [], schedule: 'daily', mode: 'stop', snapshots: [newest, older], copies: [] },
  latest: newest,
  transfer,
})
const lost = () => ({ kind: 'waiting', reason: { kind: 'machine-lost', text: '' } }) as const
const again = 'fleetctl data restore db.service --snapshot aaaaaaaa'

describe('the remedy for an unfinished restore of an older snapshot', () => {
  it.each([
    ['has failed', failed],
    ['has lost its machine', {}],
  ])('names that snapshot if the restore %s', (_, state) => {
    const backup = backupWith(restoreOf(state))
    expect(backupProblem(backup, 0, lost)?.remedy.lastResort?.command).toBe(again)
    expect(findWayWithData(backup, false)?.command).toBe(again)
  })

  it('names that snapshot in the output of the command', () => {
    expect(renderFailedTransfer('db.service', restoreOf(failed)).join()).toContain(again)
  })

  it('does not give the data up if the cluster has made no backup yet', () => {
    expect(findWayWithData({ ...backupWith(restoreOf({})), latest: undefined }, false)?.command).toBe(again)
  })
})

it.each([
  ['the repository lacks', { failure: { kind: 'no-snapshot', text: 'no' } }],
  ['the cluster does not know', { snapshot: undefined }],
] as const)('the remedy for a failed restore of a snapshot that %s says that it takes the newest', (_, more) => {
  const transfer = restoreOf({ ...failed, ...more })
  const text = 'to try again (with the newest snapshot, unless you add --snapshot ID)'
  const command = 'fleetctl data restore db.service'
  expect(renderFailedTransfer('db.service', transfer).at(-1)).toBe(`${text}: ${command}`)
  expect(backupProblem(backupWith(transfer), 0, lost)?.remedy.lastResort).toEqual({ text, command })
})

it('the remedy for a lost home takes the newest backup once the restore is done', () => {
  const backup = backupWith(restoreOf({ phase: 'done' }))
  expect(findWayWithData(backup, false)?.command).toBe('fleetctl data restore db.service')
})
