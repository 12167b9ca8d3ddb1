import { parseCommandLine } from '@cluster/cli'
import { describe, expect, it } from 'vitest'
import { isV3 } from '../src/commands.ts'
import { judgePerformance } from '../src/v3/check.ts'
import { v3CommandLine } from '../src/v3/command-line.ts'
import { renderJson, Struct } from '../src/v3/go-json.ts'
import { splitWords } from '../src/v3/input.ts'
import { parseCompare, parseOperation } from '../src/v3/txn.ts'
import { run } from './run-kvctl.ts'

describe('the input of txn', () => {
  it('splits words at blanks, and reads escapes only within double quotes', () => {
    expect(splitWords(String.raw`put "a \"b\"\n\xff\u00fc" 'c \n' d`)).toEqual([
      'put',
      'a "b"\n\xff\xc3\xbc',
      'c \\n',
      'd',
    ])
  })

  it('keeps bytes that are not UTF-8', () => {
    expect(parseOperation(String.raw`put "\xff" "\000"`).requestPut).toMatchObject({
      key: Buffer.of(255),
      value: Buffer.of(0),
    })
  })

  it('reads a key that contains brackets and an operator', () => {
    expect(parseCompare('lease("a) = (") != "ff"')).toEqual({
      key: Buffer.from('a) = ('),
      result: 'NOT_EQUAL',
      target: 'LEASE',
      lease: 255n,
    })
  })

  it('is not sent if it ends before its third section', async () => {
    const ran = await run(['v3', 'txn'], { program: 'kvctl', stdin: '\nput a 1\n' })
    expect(ran).toMatchObject({ exit: 3, stderr: 'Error: EOF\nend each of the three sections with an empty line\n' })
  })
})

it('prints 64-bit IDs in JSON without rounding, and omits defaults except in a struct', () => {
  const header = { clusterId: 2n ** 64n - 1n, memberId: 1n, revision: 0 }
  expect(renderJson(new Struct({ Header: header, Created: false }))).toBe(
    '{"Header":{"cluster_id":18446744073709551615,"member_id":1},"Created":false}',
  )
})

it('runs its own commands although ETCDCTL_API=3 is set', async () => {
  const options = { program: 'kvctl', env: { ETCDCTL_API: '3' } } as const
  expect((await run(['version'], options)).stdout).toContain('API version: 3.5')
  expect((await run(['recover', '--help'], options)).stdout).toContain('kvctl recover')
})

it.each(['--output=json', '-o=json', '--json'])('takes %s for --write-out', async (flag) => {
  expect(await parseCommandLine(v3CommandLine, [flag, 'get', 'a'])).toMatchObject({
    globals: { values: { writeOut: 'json' } },
  })
})

describe('check perf', () => {
  const steady = { seconds: 1, latenciesSeconds: Array.from({ length: 100 }, () => 0.01), errors: new Map() }

  it.each([
    [steady, 'PASS: Throughput is 100 writes/s', true],
    [{ ...steady, seconds: 2 }, 'FAIL: Throughput too low: 50 writes/s', false],
    [
      { ...steady, latenciesSeconds: [...steady.latenciesSeconds, 0.6] },
      'FAIL: Slowest request took too long: 0.600000s',
      false,
    ],
    [{ ...steady, seconds: 0.02, latenciesSeconds: [0, 0.4] }, 'FAIL: Stddev too high: 0.200000s', false],
    [{ ...steady, errors: new Map([['no leader', 2]]) }, 'FAIL: ERROR(no leader) -> 2', false],
  ])('judges measurement %#', (measurement, line, hasPassed) =>
    expect(judgePerformance(measurement, 100)).toEqual({ lines: expect.arrayContaining([line]), hasPassed }),
  )

  it('is the only check that ETCDCTL_API=3 takes for v3', () =>
    expect(['perf', '/backup'].map((word) => isV3(['check', word], { ETCDCTL_API: '3' }))).toEqual([true, false]))
})
