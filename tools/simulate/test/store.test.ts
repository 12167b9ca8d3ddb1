/** One seed gives one run. */
import { execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { SimOutcome } from '@cluster/testing/internal/sim'
import { buildSync } from 'esbuild'
import { expect, it } from 'vitest'
import { withDetails } from '../src/rerun.ts'

it('a seed gives the same run, message by message, in any process and after any other run', () => {
  const { outputFiles } = buildSync({
    entryPoints: [fileURLToPath(new URL('print-runs.ts', import.meta.url))],
    bundle: true,
    write: false,
    platform: 'node',
    target: 'node20',
    conditions: ['@cluster/source'],
  })
  const runInProcess = (...seeds: readonly number[]): SimOutcome[] => {
    const options = { input: outputFiles[0]?.text, encoding: 'utf8', maxBuffer: 2 ** 28 } as const
    return JSON.parse(execFileSync(process.execPath, ['-', ...seeds.map(String)], options))
  }
  const [first, other, again] = runInProcess(15, 12, 15)
  expect(first?.transcript.length).toBeGreaterThan(500)
  expect(again).toEqual(first)
  expect(runInProcess(12, 15)).toEqual([other, first])
})

it('a violation is reported also if the rerun for its transcript passes', () => {
  const run = { violation: 'linearizability', atMs: 5, entries: 0, terms: 1, reached: [], transcript: ['a'] }
  const detailed = { ...run, transcript: ['a', 'message'] }
  expect(withDetails(run, detailed)).toBe(detailed)
  expect(withDetails(run, { ...detailed, violation: undefined })).toMatchObject({
    violation: 'linearizability',
    transcript: ['a', expect.stringContaining('the seed does not determine this run')],
  })
})
