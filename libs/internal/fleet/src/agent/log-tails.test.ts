import { createManualClock } from '@cluster/testing'
import { expect, it } from 'vitest'
import { createLogTails } from './log-tails.ts'

/** Time stands still, and every wait is over at once. */
const clock = { nowMs: () => 0, monotonicMs: () => 0, sleep: async () => undefined }

it('lines that come late are not waited for, and not lost', async () => {
  let answer = (_lines: readonly string[]): void => undefined
  const lines = new Promise<readonly string[]>((resolve) => {
    answer = resolve
  })
  const words = createLogTails({ lastLines: () => lines }, clock, () => undefined)
  await expect.poll(() => words.of('web', 'run', 'text')?.lines).toEqual([])
  answer(['no such image'])
  await expect.poll(() => words.of('web', 'run', 'text')?.lines).toEqual(['no such image'])
})

it('cached lines serve the next runs of the same text, but not a run of another text', async () => {
  const words = createLogTails({ lastLines: async (_unit, run) => [run] }, clock, () => undefined)
  await expect.poll(() => words.of('web', 'first', 'old')?.lines).toEqual(['first'])
  expect(words.of('web', 'second', 'old')).toEqual({ invocationId: 'first', lines: ['first'] })
  await expect.poll(() => words.of('web', 'third', 'new')?.lines).toEqual(['third'])
})

it('the first run of a new text does not get the lines of the last run of the old one', async () => {
  const manualClock = createManualClock()
  const tails = createLogTails({ lastLines: async (_, invocation) => [invocation] }, manualClock, () => undefined)
  const linesOf = async (invocation: string, attempt: string) => {
    tails.of('web.service', invocation, attempt)
    await manualClock.advance(1)
    return tails.of('web.service', invocation, attempt)?.lines
  }
  await linesOf('first run', 'old text')
  await linesOf('first run', 'new text')
  expect(await linesOf('second run', 'new text')).toEqual(['second run'])
})
