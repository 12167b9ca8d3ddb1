import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { expect, it, onTestFinished } from 'vitest'
import { dropOomProtection } from './oom-score.ts'

it.each([
  ['-500\n', '0'],
  ['200\n', '200\n'],
])('a child with the adjustment %j goes on with %j', (before, after) => {
  const proc = mkdtempSync(`${tmpdir()}/proc-`)
  onTestFinished(() => rmSync(proc, { recursive: true }))
  mkdirSync(`${proc}/7`)
  writeFileSync(`${proc}/7/oom_score_adj`, before)
  dropOomProtection(7, proc)
  expect(readFileSync(`${proc}/7/oom_score_adj`, 'utf8')).toBe(after)
})
