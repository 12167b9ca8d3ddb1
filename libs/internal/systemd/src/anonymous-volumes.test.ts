import { err, ok, type Result } from '@cluster/prelude'
import type { UnitRuntimeState } from '@cluster/unit-manager'
import { expect, it } from 'vitest'
import { createAnonymousVolumeFinder } from './anonymous-volumes.ts'

const files = [{ name: 'db.service', ephemeralContainer: { client: '/usr/bin/podman', name: 'systemd-db' } }]
const mounts = ok(`${'a'.repeat(64)} /my data\nnamed /kept\n /bound\n\n`)
const running = { loadState: 'loaded', activeState: 'active', subState: 'running', hash: 'h', invocationId: '1' }
const started = { job: { kind: 'start', result: 'done' } } as const

function createFinder(outputs: readonly Result<string, string>[], hasConfiningFile = false) {
  const [commands, inspected]: [string[], string[]] = [[], []]
  const complete = createAnonymousVolumeFinder({
    hasConfiningFile: () => hasConfiningFile,
    capture: async (argv) => outputs[commands.push(`${argv[0]} ${argv.at(-1)}`) - 1] ?? err('no such container'),
    onInspected: (unit) => inspected.push(unit),
    clock: { sleep: async () => undefined },
    signal: new AbortController().signal,
  })
  const stateOf = (more: Partial<UnitRuntimeState> = {}) =>
    complete(files, new Map([['db.service', { ...running, ...more }]])).get('db.service')
  /** The volumes of a running unit, once the inspection is over. */
  const find = async (more: Partial<UnitRuntimeState> = {}) => {
    stateOf(more)
    await new Promise(setImmediate)
    return stateOf(more)?.anonymousVolumes
  }
  return { stateOf, find, commands, inspected }
}

it('asks the engine once for each start, and not while the unit runs or restarts by itself', async () => {
  const { find, commands } = createFinder([mounts, ok('named /my data\n')])
  expect([await find(), await find(), await find({ invocationId: '2', restarts: 1 })]).toEqual(
    Array(3).fill(['/my data']),
  )
  expect(commands).toEqual(['/usr/bin/podman systemd-db'])
  expect([await find({ invocationId: '3' }), await find({ invocationId: '3' })]).toEqual([undefined, undefined])
  expect(commands).toHaveLength(2)
})

it('asks again if the container does not exist yet, three times at most', async () => {
  expect(await createFinder([err('no such container'), mounts]).find()).toEqual(['/my data'])
  const { find, commands } = createFinder([])
  expect([await find(), await find(), commands.length]).toEqual([undefined, undefined, 3])
})

it.each([
  ['finds a volume', [mounts]],
  ['finds none', [ok('')]],
  ['fails', []],
])('reports an inspection from the first state of a start, and its end if it %s', async (_, outputs) => {
  const { stateOf, find, inspected } = createFinder(outputs)
  expect(stateOf(started)?.isInspecting).toBe(true)
  await find(started)
  expect([stateOf(started)?.isInspecting, inspected]).toEqual([undefined, ['db.service']])
})

it('does not report the inspection of a run that an earlier process has started', () => {
  expect(createFinder([mounts]).stateOf()).toEqual(running)
})

it('runs nothing for a unit that a drop-in confines', async () => {
  const { stateOf, find, commands } = createFinder([mounts], true)
  expect([stateOf(started)?.isInspecting, await find(), commands]).toEqual([undefined, undefined, []])
})
