/** `npm test` and `.ci/run` never report a failure, or a run that did not happen, as a success. */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { projectRoot } from '@cluster/testing/support/workspace-copy'
import { describe, expect, it, onTestFinished } from 'vitest'

const { renderTable, resultOf } = await import(join(projectRoot, 'tools/bootstrap/nx-tasks.mjs'))
const { describeFailure } = await import(join(projectRoot, 'tools/config/suite-reporter.ts'))

const result = (taskId: string, status: number, output: string, cacheStatus = 'cache-miss') =>
  resultOf({ taskId, status, cacheStatus, startTime: '2026-01-01T00:00:00Z', endTime: '2026-01-01T00:00:07Z' }, output)

it.each([
  ['a:test', 0, 'a:test: 3 passed, 0 failed (1 s)', { state: 'green', passed: 3, failed: 0 }],
  ['a:test', 1, 'a:test: 3 passed, 0 failed (1 s)', { state: 'failed', passed: 3, failed: 1 }],
  ['a:test', 0, '3 passed, 2 failed', { state: 'failed', passed: 3, failed: 2 }],
  ['a:test', 137, '', { state: 'failed', passed: 0, failed: 1 }],
  ['a:lint', 0, '', { state: 'green', passed: 1, failed: 0 }],
  ['a:build', 0, '', { state: 'green', passed: 0, failed: 0 }],
])('%s with exit code %i and the output %j counts as %j', (id, status, output, counts) => {
  expect(result(id, status, output)).toMatchObject(counts)
})

it('the table has every suite, also one that did not run, and the build that kept it from running', () => {
  const results = [result('a:test', 0, '', 'local-cache-hit'), result('a:build', 0, ''), result('b:build', 1, '')]
  expect(renderTable(['a:test', 'b:test'], results)).toEqual([
    '| Suite   | Result  | Passed | Failed | Seconds |',
    '| ------- | ------- | ------ | ------ | ------- |',
    '| a:test  | green   | 1      | 0      | cached  |',
    '| b:test  | not run |        |        |         |',
    '| b:build | failed  | 0      | 1      | 7       |',
  ])
})

it('the report of a failure has the cause of its error', () => {
  const cause = { name: 'AssertionError', message: 'not equal', diff: '- 1' }
  expect(describeFailure('a', [{ name: 'Error', message: 'Property failed', cause }])).toBe(
    'FAIL a\n    Error: Property failed\n    AssertionError: not equal\n    - 1',
  )
})

it.each([
  ['e2e', 'there is no tier e2e'],
  ['system 0', 'there is no shard or suite 0'],
  ['system 99', 'there is no shard or suite 99'],
  ['system --minutes=3', 'this tier has no flag --minutes'],
  ['soak --minutes', '--minutes needs a value'],
  ['soak --minutes soon', '--minutes needs a number above 0'],
  ['all 3', 'unexpected argument 3'],
])('npm test -- %s is refused', (words, why) => {
  const args = [join(projectRoot, 'tools/bootstrap/test.mjs'), ...words.split(' ')]
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  expect(status).toBe(2)
  expect(stderr).toContain(`${why}\n\nusage: npm test`)
})

it('a suite whose program cannot be had is named, with the remedy', () => {
  const script = `import { provide } from './tools/bootstrap/needs.mjs'; console.log(await provide(['registry', 'chromium']))`
  const options = { cwd: projectRoot, env: { PATH: '' }, encoding: 'utf8' } as const
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '--eval', script], options)
  expect(stdout).toContain('install the Debian packages chromium')
})

describe('.ci/run', () => {
  /** Runs it with three shards. `tests` and `shard` are scripts that stand in for its two runs of npm. */
  function runCi({ commits = 1, tests = 'echo 5 passed, 0 failed', shard = 'echo 2 passed, 0 failed' }) {
    const bin = mkdtempSync(join(tmpdir(), 'cluster-ci-'))
    onTestFinished(() => rmSync(bin, { recursive: true }))
    const npm = `case "$*" in *--list) seq 3 ;; *system*) echo "npm $*"; ${shard} ;; *) ${tests} ;; esac`
    writeFileSync(join(bin, 'npm'), `#!/bin/sh\n${npm}\n`, { mode: 0o755 })
    writeFileSync(join(bin, 'git'), `#!/bin/sh\necho ${commits}\n`, { mode: 0o755 })
    const env = { PATH: `${bin}:${process.env['PATH']}` }
    return spawnSync('bash', ['--norc', join(projectRoot, '.ci/run')], { env, encoding: 'utf8' })
  }

  it.each([
    [6, 1],
    [7, 2],
    [8, 3],
  ])('at commit %i runs shard %i', (commits, shard) => {
    expect(runCi({ commits }).stdout.split('\n')).toContain(`npm test -- system ${shard}`)
  })

  it.each([
    [{}, '7 passed, 0 failed', 0],
    [{ tests: 'echo 3 passed, 2 failed; exit 1' }, '5 passed, 2 failed', 1],
    [{ tests: 'exit 1' }, '2 passed, 1 failed', 1],
    [{ shard: 'echo 1 passed, 0 failed; exit 130' }, '6 passed, 1 failed', 1],
  ])('with %j has the one closing line "%s"', (scripts, line, code) => {
    const { status, stdout } = runCi(scripts)
    expect(stdout.slice(stdout.search(/^\d+ passed/m))).toBe(`${line}\n`)
    expect(status).toBe(code)
  })
})
