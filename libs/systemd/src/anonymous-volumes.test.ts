import { err, ok, type Result } from '@cluster/prelude'
import type { UnitRuntimeState } from '@cluster/unit-manager'
import { expect, it } from 'vitest'
import { createAnonymousVolumeFinder } from './anonymous-volumes.ts'

const container = '[Service]\nExecStart=/usr/bin/podman run --name systemd-%N --rm redis\n'
const mounts = ok(`${'a'.repeat(64)} /my data\nnamed /kept\n /bound\n\n`)

function createFinder(text: string, outputs: readonly Result<string, string>[], hasConfiningFile = false) {
  const commands: string[] = []
  const complete = createAnonymousVolumeFinder({
    readText: async () => text,
    hasConfiningFile: () => hasConfiningFile,
    capture: async (argv) => outputs[commands.push(`${argv[0]} ${argv.at(-1)}`) - 1] ?? err('no such container'),
    onFound: () => undefined,
    clock: { sleep: async () => undefined },
    signal: new AbortController().signal,
  })
  /** The volumes of a running unit, once the inspection is over. */
  const find = async (more: Partial<UnitRuntimeState> = {}) => {
    const state = {
      loadState: 'loaded',
      activeState: 'active',
      subState: 'running',
      hash: 'h',
      invocationId: '1',
      ...more,
    }
    complete(new Map([['db.service', state]]))
    await new Promise(setImmediate)
    return complete(new Map([['db.service', state]])).get('db.service')?.anonymousVolumes
  }
  return { find, commands }
}

it('asks the engine once for each start, and not while the unit runs or restarts by itself', async () => {
  const { find, commands } = createFinder(container, [mounts, ok('named /my data\n')])
  expect([await find(), await find(), await find({ invocationId: '2', restarts: 1 })]).toEqual(
    Array(3).fill(['/my data']),
  )
  expect(commands).toEqual(['/usr/bin/podman systemd-db'])
  expect([await find({ invocationId: '3' }), await find({ invocationId: '3' })]).toEqual([undefined, undefined])
  expect(commands).toHaveLength(2)
})

it('asks again if the container does not exist yet, three times at most', async () => {
  expect(await createFinder(container, [err('no such container'), mounts]).find()).toEqual(['/my data'])
  const { find, commands } = createFinder(container, [])
  expect([await find(), await find(), commands.length]).toEqual([undefined, undefined, 3])
})

it.each([
  ['keeps its container', container.replace(' --rm', ''), false],
  ['is confined by its text', `${container}User=web\n`, false],
  ['is confined by a drop-in', container, true],
])('runs nothing for a unit that %s', async (_, text, hasConfiningFile) => {
  const { find, commands } = createFinder(text, [mounts], hasConfiningFile)
  expect([await find(), commands]).toEqual([undefined, []])
})
