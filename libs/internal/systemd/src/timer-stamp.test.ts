import { mkdtempSync, rmSync, statSync, utimesSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { advanceTimerStamp } from './timer-stamp.ts'

it('creates a stamp, never puts it back, and replaces one from the future', async () => {
  const root = mkdtempSync(join(tmpdir(), 'timer-stamp-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const path = join(root, 'timers/stamp-a.timer')
  const advance = async (atMs: number): Promise<number> => {
    await advanceTimerStamp('a.timer', atMs, join(root, 'timers'))
    return Math.floor(statSync(path).mtimeMs)
  }
  const timeMs = Date.UTC(2020, 0, 1, 2, 0, 0, 1)
  expect([await advance(timeMs), await advance(timeMs - 1000), await advance(timeMs + 2)]).toEqual([
    timeMs,
    timeMs,
    timeMs + 2,
  ])
  utimesSync(path, new Date('2037-01-01'), new Date('2037-01-01'))
  expect(await advance(timeMs)).toBe(timeMs)
  await expect(advanceTimerStamp('a.timer', timeMs, path)).rejects.toMatchObject({ code: 'systemd/directory' })
})
