import { expect, it, vi } from 'vitest'
import { runOrThrow } from './adapters/command.ts'
import { systemdUnits } from './adapters/systemd.ts'
import { areWritersDown, waitUntilStarted, waitUntilStoppable } from './pause.ts'
import type { DataContext } from './ports.ts'

vi.mock('./adapters/command.ts')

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
