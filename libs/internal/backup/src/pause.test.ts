import { createManualClock } from '@cluster/testing'
import { expect, it, vi } from 'vitest'
import { runOrThrow } from './adapters/command.ts'
import { systemdUnits } from './adapters/systemd.ts'
import { failureOf } from './failure.ts'
import { areWritersDown, waitUntilStarted, waitUntilStoppable, whilePaused } from './pause.ts'
import type { DataContext } from './ports.ts'

vi.mock('./adapters/command.ts')
vi.mock('./job-files.ts', async (original) => ({
  ...(await original()),
  filesOf: () => ({}),
  readJson: vi.fn(),
  writeJson: vi.fn(),
}))

/** A set whose job runs for three looks at systemd. */
function withRunningJob(triggeredBy: string) {
  let looks = 0
  vi.mocked(runOrThrow).mockImplementation(async (argv) => {
    const activeState = ++looks <= 3 ? 'activating' : 'inactive'
    const trigger = argv.some((word) => word.includes('TriggeredBy')) ? `TriggeredBy=${triggeredBy}\n` : ''
    return `Id=dump.service\nType=oneshot\nActiveState=${activeState}\n${trigger}`
  })
  const set = { units: ['dump.service'], writers: ['dump.service'] }
  const clock = { monotonicMs: () => 0, sleep: async () => undefined }
  return {
    context: { set, clock, units: systemdUnits, say: () => undefined } as unknown as DataContext,
    looks: () => looks,
  }
}

it.each([
  ['waits for a migration', '', 4],
  ['does not wait for the job of a timer', 'dump.timer', 1],
])('the live pass %s', async (_, triggeredBy, expected) => {
  const { context, looks } = withRunningJob(triggeredBy)
  await waitUntilStarted(context, () => [])
  expect(looks()).toBe(expected)
})

it('the pause waits for the job of a timer, and says so while that job runs', async () => {
  const { context, looks } = withRunningJob('dump.timer')
  const onJob = vi.fn()
  await waitUntilStoppable(context, () => [], onJob)
  expect([looks(), onJob.mock.calls.length]).toEqual([4, 3])
})

it.each([
  ['a(sus) 1 "/system.slice/db.service" 7 "db"', false],
  ['a(sus) 0', true],
])('a writer that has ended is down only if no process of it is left: %s', async (processes, isDown) => {
  const { context } = withRunningJob('')
  vi.mocked(runOrThrow).mockImplementation(async ([program]) =>
    program === 'busctl' ? processes : 'Id=dump.service\nActiveState=failed\nControlGroup=/system.slice/dump.service\n',
  )
  expect(await areWritersDown(context)).toBe(isDown)
})

it.each([
  ['failed', 'left running: db (PID 7)', 'systemctl kill --signal=KILL db.service'],
  ['deactivating', 'db.service has not stopped within BackupPauseSec=30', 'fleetctl logs db.service'],
])('a pause that ends while a writer is %s blames that writer', async (activeState, text, hint) => {
  vi.mocked(runOrThrow).mockImplementation(async ([program], signal) => {
    signal?.throwIfAborted()
    return program === 'busctl'
      ? 'a(sus) 1 "/system.slice/db.service" 7 "/usr/bin/db --password \\"secret\\""'
      : `Id=db.service\nActiveState=${activeState}\nControlGroup=/system.slice/db.service\n`
  })
  const clock = createManualClock()
  const gate = { ended: clock.sleep(30_000).then(() => ''), waitUntilHolding: vi.fn(), close: vi.fn() }
  const context = {
    job: 'fleet-backup-db.service',
    set: { units: ['db.service'], writers: ['db.service'], pauseMs: 30_000 },
    units: { ...systemdUnits, openGate: () => gate },
    signal: new AbortController().signal,
    say: () => undefined,
    clock,
  } as unknown as DataContext
  const failure = whilePaused(context, () => [], vi.fn()).catch(failureOf)
  await clock.advance(31_000)
  expect(await failure).toMatchObject({ text: expect.stringContaining(text), hint: expect.stringContaining(hint) })
})
