import { Readable } from 'node:stream'
import { silentLogger } from '@cluster/prelude'
import { createManualClock, createModelKv } from '@cluster/testing'
import { expect, it, onTestFinished, vi } from 'vitest'
import { createBackupSchedule } from './backup-schedule.ts'
import { createTrustTables } from './records.ts'

/** A schedule that starts at 02:50 local time by default. */
async function startSchedule(keep: number, startMs = new Date(2030, 0, 10, 2, 50).getTime()) {
  const clock = createManualClock(startMs)
  const files = new Set(['notes.txt'])
  const disk = { isFull: false }
  const kv = createModelKv()
  const schedule = createBackupSchedule({
    kv,
    prefix: '/trust',
    machine: 'm1',
    directory: {
      list: async () => [...files],
      remove: async (name) => void files.delete(name),
      async write(name) {
        if (disk.isFull) throw new Error('ENOSPC')
        files.add(name)
        return name
      },
    },
    create: async () => Readable.from([]),
    intervalMs: 86_400_000,
    keep,
    clock,
    log: silentLogger,
  })
  const stopping = new AbortController()
  const running = schedule.run(stopping.signal)
  onTestFinished(async () => {
    stopping.abort()
    await running
  })
  await clock.advance(1000)
  return { schedule, kv, clock, disk, names: () => [...files].map((name) => name.slice(0, 14)) }
}

it('the nightly backup is made at 03:00 local time, and replaces only older backups', async () => {
  const { clock, names } = await startSchedule(1)
  await clock.advance(9 * 60_000)
  expect(names()).toEqual(['notes.txt', 'cluster-000001'])
  await clock.advance(5 * 60_000)
  expect(names()).toEqual(['notes.txt', 'cluster-000002'])
})

it('two hours east of UTC, the nightly backup is made at 01:00 UTC', async () => {
  using _timeZone = vi.spyOn(Date.prototype, 'getTimezoneOffset').mockReturnValue(-120)
  const { clock, names } = await startSchedule(1, Date.UTC(2030, 0, 10, 0, 50))
  await clock.advance(9 * 60_000)
  expect(names()).toEqual(['notes.txt', 'cluster-000001'])
  await clock.advance(5 * 60_000)
  expect(names()).toEqual(['notes.txt', 'cluster-000002'])
})

it('a backup that fails removes no older one', async () => {
  const { schedule, disk, names } = await startSchedule(1)
  disk.isFull = true
  await expect(schedule.backUp()).rejects.toMatchObject({ code: 'trust/backup-failed' })
  expect(names()).toEqual(['notes.txt', 'cluster-000001'])
})

it('backup_keep = 0 switches the schedule off', async () => {
  const { clock, names } = await startSchedule(0)
  await clock.advance(15 * 60_000)
  expect(names()).toEqual(['notes.txt'])
})

it('backups on request are all kept while the schedule is off', async () => {
  const { schedule, names } = await startSchedule(0)
  await Promise.all([schedule.backUp(), schedule.backUp()])
  expect(names()).toEqual(['notes.txt', 'cluster-000001', 'cluster-000002'])
})

it('nothing is written until the next night, also if the first backup was reported before the key of the CA', async () => {
  const { kv, clock } = await startSchedule(1, new Date(2030, 0, 10, 21, 0).getTime())
  await createTrustTables({ kv, prefix: '/trust' }).members.update('m1', (old) => ({ ...old, hasKey: true }))
  const revision = kv.revision()
  await clock.advance(5 * 3_600_000)
  expect(kv.revision()).toBe(revision)
  await clock.advance(2 * 3_600_000)
  expect(kv.revision()).toBe(revision + 1)
})
