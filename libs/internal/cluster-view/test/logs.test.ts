import type { FleetClient } from '@cluster/fleet-api'
import { createStreamCluster } from '@cluster/testing/support/stream-cluster'
import { expect, it } from 'vitest'
import { appendToLog, type LogBuffer } from '../src/log-buffer.ts'
import type { LogQuery } from '../src/log-query.ts'
import { openSession } from '../src/session.ts'
import type { ValueOf } from '../src/views.ts'
import { passUntil } from './support.ts'

type World = Awaited<ReturnType<typeof createStreamCluster>>

function openReader(world: World, query: LogQuery, fleet: FleetClient = world.client) {
  const requests: unknown[] = []
  const streamLogs: FleetClient['streamLogs'] = (request, signal) => {
    requests.push(request)
    return fleet.streamLogs(request, signal)
  }
  const session = openSession({ fleet: { ...fleet, streamLogs }, clock: world.clock })
  let log: LogBuffer | undefined
  session.subscribe('log', query, (update) => {
    if ('value' in update) log = appendToLog(log, update.value)
  })
  const texts = (): readonly string[] =>
    (log?.rows ?? []).map((row) =>
      row.kind === 'marker' ? `(${row.text})` : row.spans.map(({ text }) => text).join(''),
    )
  return {
    session,
    requests,
    texts,
    log: () => log,
    untilState: (state: LogBuffer['state']) => passUntil(world, () => log?.state === state),
    untilText: (text: string) => passUntil(world, () => texts().some((each) => each.includes(text))),
    [Symbol.asyncDispose]: () => world.wait(Promise.resolve(session[Symbol.asyncDispose]())),
  }
}

async function createWorld(): Promise<World> {
  const world = await createStreamCluster()
  await world.startOn(1, 'web@1.service')
  await world.startOn(2, 'web@2.service')
  return world
}

it('merges the instances of a template by time, and follows them on one request', async () => {
  await using world = await createWorld()
  const nowMs = world.clock.nowMs()
  world.say(1, 'web@1.service', 'second', { timeMs: nowMs - 200, priority: 3 })
  world.say(2, 'web@2.service', 'first', { timeMs: nowMs - 300 })
  await using reader = openReader(world, { name: 'web@' })
  await reader.untilState('live')
  await world.clock.advance(60_000)
  world.say(2, 'web@2.service', 'third')
  await reader.untilText('third')
  expect(reader.texts()).toEqual(['first', 'second', 'third'])
  expect(reader.log()).toMatchObject({
    rows: [{ unit: 'web@2', level: 'info' }, { unit: 'web@1', level: 'error' }, { unit: 'web@2' }],
    hasSeveralUnits: true,
    hasEarlier: false,
    command: 'fleetctl logs -f web@',
  })
  expect(reader.requests).toHaveLength(1)
})

it('filters as fleetctl does, and does not follow a range that has an end', async () => {
  await using world = await createWorld()
  const say = (message: string, agoMs: number, priority: number) =>
    world.say(1, 'web@1.service', message, { timeMs: world.clock.nowMs() - agoMs, priority })
  say('Timeout too early', 7_200_000, 3)
  say('Timeout', 120_000, 3)
  say('Timeout too mild', 120_000, 6)
  say('another error', 120_000, 3)
  say('Timeout too late', 0, 3)
  await using reader = openReader(world, { name: 'web*', grep: 'timeout', priority: 'err', since: '1h', until: '1m' })
  await reader.untilState('ended')
  expect(reader.texts()).toEqual(['Timeout'])
  expect(reader.log()?.command).toBe("fleetctl logs --since 1h --until 1m --priority err --grep timeout 'web*'")
})

it.each([
  [{ since: 'soon' }, /"soon" is not a time/],
  [{ priority: 'loud' }, /"loud" is not a priority/],
  [{ failed: '7' }, /has no failed revision 7/],
])('says what is wrong with %j', async (fields, message) => {
  await using world = await createWorld()
  await using reader = openReader(world, { name: 'shop/', ...fields })
  await reader.untilState('failed')
  expect(reader.log()?.notices[0]?.lines[0]).toMatch(message)
})

it('reads nothing during a pause, and then misses and repeats no line', async () => {
  await using world = await createWorld()
  world.say(1, 'web@1.service', 'same')
  await using reader = openReader(world, { name: 'web@1' })
  await reader.untilState('live')
  await passUntil(world, () => world.journals[1].followers.size === 1)
  reader.session.setPaused(true)
  await passUntil(world, () => world.journals[1].followers.size === 0)
  world.say(1, 'web@1.service', 'same')
  world.say(1, 'web@1.service', 'meanwhile')
  await world.clock.advance(30_000)
  expect(reader.requests).toHaveLength(1)
  reader.session.setPaused(false)
  await reader.untilText('meanwhile')
  expect(reader.texts()).toEqual(['same', 'same', 'meanwhile'])
})

it('says so if more lines have come during a pause than it reads', async () => {
  await using world = await createWorld()
  world.say(1, 'web@1.service', 'before')
  await using reader = openReader(world, { name: 'web@1' })
  await reader.untilText('before')
  reader.session.setPaused(true)
  await world.clock.advance(1000)
  for (let count = 1; count <= 1001; count++) world.say(1, 'web@1.service', `line ${count}`)
  reader.session.setPaused(false)
  await reader.untilText('line 1001')
  expect(reader.texts().slice(0, 3)).toEqual(['before', expect.stringMatching(/^\(Lines may be left out/), 'line 2'])
})

it('skips ahead in a flood, and marks the place', async () => {
  await using world = await createWorld()
  await using reader = openReader(world, { name: 'web@1' })
  await reader.untilState('live')
  await world.clock.advance(1000)
  const startMs = world.clock.nowMs()
  for (let count = 1; count <= 600; count++)
    world.say(1, 'web@1.service', `line ${count} ${'x'.repeat(20_000)}`, { timeMs: startMs + count / 1000 })
  await reader.untilText('line 600 ')
  const at = reader.texts().findIndex((text) => text.startsWith('(Lines are left out'))
  expect(reader.texts().slice(at + 1)).toHaveLength(200)
  expect(at).toBeLessThan(200)
})

it('says when the stream of a machine ends, and when a machine cannot be read', async () => {
  await using world = await createWorld()
  world.say(1, 'web@1.service', 'still here')
  await using reader = openReader(world, { name: 'web@' })
  await passUntil(world, () => world.journals[2].followers.size === 1)
  await world.machine(2).powerOff()
  world.disconnect(2)
  await passUntil(world, () => reader.log()?.notices[0]?.lines[0]?.includes('has stopped') === true)
  await world.clock.advance(60_000)
  await using late = openReader(world, { name: 'web@' })
  await late.untilState('live')
  expect(late.texts()).toEqual(['still here'])
  expect(late.log()?.notices).toMatchObject([
    { lines: [expect.stringMatching(/^Lines of .* are missing: it has no stream connection/)] },
  ])
  await world.machine(2).start()
  world.say(2, 'web@2.service', 'back')
  await reader.untilText('back')
  expect(reader.log()?.notices).toEqual([])
})

it('stops with the reason when its user is revoked, and keeps the lines', async () => {
  await using world = await createWorld()
  await world.client.setRoles('ann', ['viewer'])
  const { client } = world.remoteClient((await world.client.newToken('ann')).token)
  world.say(1, 'web@1.service', 'before')
  await using reader = openReader(world, { name: 'web@1' }, client)
  await reader.untilText('before')
  await world.client.setRoles('ann', [])
  await reader.untilState('failed')
  expect(reader.log()?.notices).toMatchObject([{ tone: 'failed', lines: [expect.stringMatching(/token/i)] }])
  expect([reader.texts(), world.journals[1].followers.size]).toEqual([['before'], 0])
})

it('waits for a unit without polling, and reads it also after it is destroyed', async () => {
  await using world = await createStreamCluster()
  await using reader = openReader(world, { name: 'late' })
  await reader.untilState('absent')
  await world.clock.advance(30_000)
  expect(reader.requests).toHaveLength(1)
  await world.startOn(1, 'late.service')
  world.say(1, 'late.service', 'hello')
  await reader.untilText('hello')
  await world.wait(world.client.deleteUnit('late.service'))
  await reader.untilText('destroyed')
  await using later = openReader(world, { name: 'late' })
  await later.untilText('hello')
})

it('a file has the format of fleetctl, and the lines and characters that the screen leaves out', async () => {
  await using world = await createWorld()
  const long = 'x'.repeat(20_000)
  world.say(1, 'web@1.service', `\u001b[31m${long}\u001b[0m\u001b[2J`, { program: 'web', pid: 7 })
  for (let count = 0; count < 1000; count++) world.say(1, 'web@1.service', 'short')
  await using reader = openReader(world, { name: 'web@' })
  await reader.untilState('live')
  expect([reader.texts().length, reader.log()?.hasEarlier]).toEqual([1000, true])
  const pieces: ValueOf<'logFile'>[] = []
  reader.session.subscribe('logFile', { name: 'web@' }, (update) => 'value' in update && pieces.push(update.value))
  await passUntil(world, () => pieces.at(-1)?.kind === 'end')
  const lines = pieces.flatMap((piece) => (piece.kind === 'text' ? piece.text.trimEnd().split('\n') : []))
  expect(lines).toHaveLength(1001)
  expect(lines[0]?.replace(long, 'LONG')).toMatch(
    /^web@1\.service \| \w+ \d\d [\d:]{8} \w+ web\[7\]: LONG<U\+001B>\[2J$/,
  )
  expect(pieces.at(-1)).toEqual({ kind: 'end', fileName: 'web@.log', warnings: [] })
})

it('shows all output of the run that has failed a revision, or why it is gone', async () => {
  await using world = await createWorld()
  const [invocation, expired] = ['a'.repeat(32), 'b'.repeat(32)]
  const failure = {
    unit: 'web@1.service',
    machine: world.machine(1).id,
    reason: { kind: 'unknown', message: 'it failed' },
  }
  const history = [invocation, expired].map((id, at) => ({ number: at + 1, failure: { ...failure, invocation: id } }))
  const fleet = { ...world.client, applicationHistory: async () => history as never }
  world.say(1, 'web@1.service', 'the error', { invocationId: invocation })
  world.say(1, 'web@1.service', 'a later run', { invocationId: 'c'.repeat(32) })
  const read = async (query: Partial<LogQuery>) => {
    await using reader = openReader(world, { name: 'shop/', ...query }, fleet)
    await reader.untilState('ended')
    return [reader.texts(), reader.log()?.notices.flatMap(({ lines }) => lines), reader.log()?.command]
  }
  expect(await read({ failed: '1' })).toEqual([['the error'], [], 'fleetctl logs --revision 1 shop/'])
  expect((await read({ failed: '1', grep: 'nothing' })).slice(0, 2)).toEqual([[], []])
  expect((await read({ failed: '2' }))[1]).toEqual([expect.stringContaining('no longer has that run')])
})
