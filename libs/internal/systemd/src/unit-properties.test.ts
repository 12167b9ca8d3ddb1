import { expect, it } from 'vitest'
import {
  findFailedExecCommand,
  findUnmetCondition,
  isPullingImage,
  type Properties,
  unitRuntimeFromProperties,
} from './unit-properties.ts'

const exited = { ExecMainCode: 1, ExecMainStatus: 0 }
const ended: Properties = { ActiveState: 'inactive', SubState: 'dead', Result: 'success' }

/** Times of one run, in microseconds. */
const times = (begin: number, up: number, down: number, mainExit: number): Properties => ({
  InactiveExitTimestampMonotonic: BigInt(begin),
  ActiveEnterTimestampMonotonic: BigInt(up),
  ActiveExitTimestampMonotonic: BigInt(down),
  ExecMainExitTimestampMonotonic: BigInt(mainExit),
})

it.each<[what: string, properties: Properties, wasStopped: true | undefined, name?: string]>([
  ['a daemon that was stopped', { ...ended, ...exited, ...times(1, 2, 10, 11) }, true],
  ['a daemon that ended by itself', { ...ended, ...exited, ...times(1, 2, 10, 9) }, undefined],
  [
    'one that somebody killed in earnest',
    { ...ended, ExecMainCode: 2, ExecMainStatus: 9, ...times(1, 2, 10, 9) },
    undefined,
  ],
  ['one that somebody asked to end', { ...ended, ExecMainCode: 2, ExecMainStatus: 15, ...times(1, 2, 10, 9) }, true],
  [
    'one that systemd ended because it was never ready',
    { ...ended, Result: 'timeout', ExecMainCode: 2, ExecMainStatus: 15, ...times(5, 2, 3, 9) },
    undefined,
  ],
  ['a oneshot that has done its work', { ...ended, ...exited, ...times(5, 2, 3, 6) }, undefined],
  ['a oneshot that remained, and was stopped', { ...ended, ...exited, ...times(1, 3, 10, 2) }, true],
  ['a socket that was closed', { ...ended, ...times(1, 2, 10, 0) }, true, 'a.socket'],
  ['a socket that never was open', { ...ended, ...times(0, 0, 0, 0) }, undefined, 'a.socket'],
])('%s', (_what, properties, wasStopped, name = 'a.service') => {
  expect(unitRuntimeFromProperties(name, properties, undefined).wasStopped).toBe(wasStopped)
})

it('finds the command that failed, past those whose failure is ignored', () => {
  const command = (isIgnored: boolean, code: number, status: number) => [
    '/bin/x',
    [],
    isIgnored,
    0n,
    0n,
    0n,
    0n,
    5,
    code,
    status,
  ]
  expect(
    findFailedExecCommand('ExecStartPre', [command(true, 1, 1), command(false, 1, 0), command(false, 3, 11)]),
  ).toEqual({
    kind: 'killed',
    signal: 11,
    dumpedCore: true,
    command: { key: 'ExecStartPre', index: 2 },
  })
  expect(findFailedExecCommand('ExecStartPre', [command(false, 0, 0)])).toBeUndefined()
})

it('names the condition that was not met as it is written', () => {
  const row = (isTrigger: boolean, isNegated: boolean, path: string, outcome: number) => [
    'ConditionPathExists',
    isTrigger,
    isNegated,
    path,
    outcome,
  ]
  expect(findUnmetCondition([row(true, false, '/a', -1), row(false, true, '/b', -1)])).toBe('ConditionPathExists=!/b')
  expect(findUnmetCondition([row(true, false, '/a', -1), row(true, false, '/b', -1)])).toBe('ConditionPathExists=|/a')
  expect(findUnmetCondition([row(false, false, '/a', 1), row(false, false, '/b', 0)])).toBeUndefined()
})

it('containers: a unit counts as pulling only while its pull command runs', () => {
  const command = (endedAt: number, pid: number, ...argv: string[]) => [
    argv[0],
    argv,
    false,
    1,
    1,
    endedAt,
    endedAt,
    pid,
    0,
    0,
  ]
  const removed = command(2, 7, '/usr/bin/docker', 'rm', 'web')
  expect(isPullingImage([removed, command(0, 8, '/usr/bin/docker', 'pull', 'nginx')])).toBe(true)
  expect(isPullingImage([removed, command(0, 0, '/usr/bin/docker', 'pull', 'nginx')])).toBe(false)
  expect(isPullingImage([command(3, 8, '/usr/bin/docker', 'pull', 'nginx'), command(0, 9, '/bin/sleep', '1')])).toBe(
    false,
  )
  expect(isPullingImage(undefined)).toBe(false)
})
