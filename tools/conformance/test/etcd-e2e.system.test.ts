/**
 * etcd 3.5's own end-to-end tests, with the real etcdctl and etcdutl, and kvd in the place of etcd. Where kvd fails, the real
 * etcd runs the same test: some of them fail with Debian's curl.
 */
import { execFile, execFileSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { afterAll, describe, expect, it, vi } from 'vitest'
import { kvdCommand } from '../src/server-process.ts'
import { differences, notApplicable } from './etcd-e2e-differences.ts'

// A test has up to four members, and time limits of its own.
vi.setConfig({ maxConcurrency: 3 })

const pathOf = (name: string): string => execFileSync('sh', ['-c', `command -v ${name}`], { encoding: 'utf8' }).trim()
const [program, etcdBin] = [pathOf('etcd-e2e'), dirname(pathOf('etcdutl'))]
const folder = mkdtempSync(join(tmpdir(), 'etcd-e2e-'))
afterAll(() => rmSync(folder, { recursive: true, force: true }))

/** The programs that the tests start. etcd's proxies are programs of their own, and stand in front of kvd. */
function layOutKvdBin(): string {
  const bin = join(folder, 'bin')
  mkdirSync(bin)
  for (const name of ['etcdctl', 'etcdutl']) symlinkSync(join(etcdBin, name), join(bin, name))
  const kvd = kvdCommand(resolve(import.meta.dirname, '../../..')).map((word) => `'${word}'`)
  const script = [
    '#!/bin/sh',
    `case "$1" in grpc-proxy | gateway) exec '${etcdBin}/etcd' "$@" ;; esac`,
    `NODE_COMPILE_CACHE='${folder}/cache' exec ${kvd.join(' ')} "$@"`,
  ]
  writeFileSync(join(bin, 'etcd'), script.join('\n'))
  chmodSync(join(bin, 'etcd'), 0o755)
  return bin
}

type Run = { readonly result: 'passed' | 'skipped' | 'failed'; readonly output: string }

/** The tests use fixed ports and may leave processes, so each gets namespaces of its own. */
function run(name: string, bin: string): Promise<Run> {
  const home = mkdtempSync(join(folder, 'run-'))
  // The tests look for ../fixtures.
  mkdirSync(join(home, 'e2e'))
  symlinkSync(join(dirname(program), '../fixtures'), join(home, 'fixtures'))
  const test = [program, '-test.v', '-test.timeout=200s', `-test.run=^${name}$`, `-bin-dir=${bin}`]
  const isolated = ['--net', '--pid', '--fork', '--kill-child', 'sh', '-c', 'ip link set lo up && "$@"', 'sh', ...test]
  const options = { cwd: join(home, 'e2e'), env: { PATH: process.env['PATH'], TMPDIR: home }, maxBuffer: 2 ** 28 }
  return new Promise((settle) =>
    execFile('unshare', isolated, options, (error, stdout, stderr) => {
      rmSync(home, { recursive: true, force: true })
      const result = error !== null ? 'failed' : stdout.includes(`\n--- PASS: ${name} `) ? 'passed' : 'skipped'
      settle({ result, output: `${stdout}${stderr}`.replace(/^ *logger\.go.*\n/gm, '').slice(0, 20_000) })
    }),
  )
}

const kvdBin = layOutKvdBin()
const listed = execFileSync(program, ['-test.list=.'], { encoding: 'utf8' }).trim().split('\n')
const names = listed.filter((name) => !Object.values(notApplicable).some((pattern) => pattern.test(name)))
const passed: string[] = []

/** The time limits of these tests hold only on an idle processor. */
const exclusive = [
  // It gives hundreds of runs of etcdctl one minute, and needs more than half of that against etcd too.
  'TestCtlV3AuthCertCNWithWithConcurrentOperation',
  // They interrupt etcdctl 200 ms after its start. If its transaction is still in flight, it leaves its key behind.
  'TestCtlV3Elect',
  'TestCtlV3Lock',
]

async function expectParity(name: string): Promise<void> {
  const { result, output } = await run(name, kvdBin)
  if (result === 'passed') passed.push(name)
  else expect((await run(name, etcdBin)).result, output).not.toBe('passed')
}

describe('kvd passes unless etcd does not', () => {
  const concurrent = names.filter((name) => !(name in differences) && !exclusive.includes(name))
  it.for(exclusive)('%s', { timeout: 450_000 }, expectParity)
  it.concurrent.for(concurrent)('%s', { timeout: 450_000 }, expectParity)
})

it.for(Object.keys(differences))('%s is still a difference', async (name) =>
  expect([(await run(name, etcdBin)).result, (await run(name, kvdBin)).result]).toEqual(['passed', 'failed']),
)

it('nearly all tests have run, and each reason to leave some out names one', () => {
  expect(passed.length).toBeGreaterThan(0.9 * names.length)
  expect(passed).toEqual(expect.arrayContaining(exclusive))
  for (const pattern of Object.values(notApplicable)) expect(listed).toContainEqual(expect.stringMatching(pattern))
})
