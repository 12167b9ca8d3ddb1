import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { JournalScan, UnitRuntimeState } from '@cluster/unit-manager'
import { expect, it, onTestFinished } from 'vitest'
import { openJournalWriter } from './process-journal.ts'
import { createProcessStreamPorts } from './process-streams.ts'

const units = ['a.service', 'b.service']

function openPorts() {
  const directory = mkdtempSync(join(tmpdir(), 'process-streams-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const state = { loadState: 'loaded', activeState: 'active', subState: 'running', hash: undefined }
  const states = new Map<string, UnitRuntimeState>([
    ['a.service', { ...state, mainPid: process.pid, restarts: 2 }],
    ['b.service', state],
    ['a.timer', state],
  ])
  return {
    ...createProcessStreamPorts(directory, { changes: () => expect.unreachable(), list: async () => states }),
    say(unit: string, timeMs: number, invocationId = 'one'): void {
      const writer = openJournalWriter(directory, unit)
      writer.write({ timeMs, unit, message: '', invocationId })
      writer.close()
    },
  }
}

it.each<[Partial<JournalScan>, number[]]>([
  [{}, [1, 2, 3]],
  [{ order: 'newest-first' }, [3, 2, 1]],
  [{ sinceMs: 2, untilMs: 2 }, [2]],
  [{ invocation: 'two' }, [3]],
])('merges the logs of units by time, with %j', async (scan, expected) => {
  const { say, scanLog } = openPorts()
  say('a.service', 1)
  say('b.service', 2)
  say('a.service', 3, 'two')
  const times: number[] = []
  for await (const batch of scanLog({ units, order: 'oldest-first', ...scan }, new AbortController().signal))
    times.push(...batch.map(({ timeMs }) => timeMs))
  expect(times).toEqual(expected)
})

it('follows several units until the signal fires', async () => {
  const { say, scanLog } = openPorts()
  const [stop, times] = [new AbortController(), [] as number[]]
  say('a.service', 1)
  for await (const batch of scanLog({ units, order: 'follow' }, stop.signal)) {
    if (times.push(...batch.map(({ timeMs }) => timeMs)) === 1) say('b.service', 2)
    else stop.abort()
  }
  expect(times).toEqual([1, 2])
})

it('reports the counters of services that run, and none of the others', async () => {
  const [running, ...others] = (await openPorts().readUsage()).units
  expect(running).toMatchObject({ name: 'a.service', restarts: 2 })
  expect(running?.memoryBytes).toBeGreaterThan(process.memoryUsage.rss() / 2)
  expect(running?.cpuSeconds).toBeGreaterThan(0)
  expect(others).toEqual([{ name: 'b.service', restarts: 0, wasOutOfMemory: false }])
})
