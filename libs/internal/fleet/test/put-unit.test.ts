import type { FleetClient } from '@cluster/fleet-api'
import { createFleetClient, createInProcessTransport } from '@cluster/fleet-api'
import { parseUnitOptions, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { afterAll, beforeAll, expect, it } from 'vitest'

let cluster: TestCluster
let client: FleetClient
beforeAll(async () => {
  cluster = await startCluster({ size: 1 })
  client = createFleetClient('test', createInProcessTransport(cluster.machine(0).fleet().api))
})
afterAll(() => cluster[Symbol.asyncDispose]())

const sleeping = (seconds: number): string => `[Service]\nExecStart=/bin/sleep ${seconds}\n`

it.each([
  ['text', (text: string) => ({ text })],
  ['options', (text: string) => ({ options: parseUnitOptions(text) })],
])('putUnit with %s says what it did, and returns the hash that the state will have', async (form, contentOf) => {
  const name = `${form}.service`
  const put = (seconds: number) => client.putUnit(name, { ...contentOf(sleeping(seconds)), targetState: 'launched' })
  const [first, again, second] = [await put(1), await put(1), await put(2)]
  expect([first.kind, again.kind, second.kind]).toEqual(['created', 'updated', 'replaced'])
  expect(again.hash).toBe(first.hash)
  expect(second.hash).not.toBe(first.hash)
  await cluster.clock.advance(5000)
  expect((await client.getState(name))?.hash).toBe(second.hash)
})

it('putUnit gives a new instance the content of its template, and setTargetState does not', async () => {
  const { hash } = await client.putUnit('t@.service', { text: sleeping(1) })
  await expect(client.setTargetState('t@1.service', 'launched')).rejects.toMatchObject({ answer: { status: 409 } })
  expect(await client.putUnit('t@1.service', { targetState: 'launched' })).toMatchObject({ kind: 'created', hash })
  await expect(client.putUnit('u@1.service', { targetState: 'launched' })).rejects.toMatchObject({
    answer: { status: 409 },
  })
})

it.each([
  [{ targetState: 'launched', content: 'x' } as const, 'fleet-api/invalid-request'],
  [{ text: sleeping(1), options: [] }, 'fleet-api/invalid-request'],
  [{ text: '' }, 'fleet-api/refused'],
  [{ text: '[Service\n' }, 'fleet-api/refused'],
])('putUnit refuses %j', async (change, code) => {
  await expect(client.putUnit('bad.service', change)).rejects.toMatchObject({ code })
  expect(await client.getUnit('bad.service')).toBeUndefined()
})

const preconditionFailed = { code: 'fleet-api/refused', answer: { status: 412 } }

it('a text that is saved with its hash and no target state does not undo a stop', async () => {
  const name = 'edited.service'
  const { hash = '' } = await client.putUnit(name, { text: sleeping(1), targetState: 'launched' })
  await client.setTargetState(name, 'loaded')
  const change = { text: sleeping(2), onlyIf: { hash } }
  expect((await client.putUnit(name, change)).kind).toBe('replaced')
  expect((await client.putUnit(name, change)).kind).toBe('updated')
  expect(await client.getUnit(name)).toMatchObject({ targetState: 'loaded', options: parseUnitOptions(sleeping(2)) })
})

it.each([
  ['text', (seconds: number) => ({ text: sleeping(seconds) })],
  ['options', (seconds: number) => ({ options: parseUnitOptions(sleeping(seconds)) })],
])('putUnit with %s and a stale hash changes neither content nor target state', async (form, contentOf) => {
  const name = `stale-${form}.service`
  const { hash = '' } = await client.putUnit(name, { ...contentOf(1), onlyIf: 'absent' })
  const change = { ...contentOf(2), targetState: 'launched', onlyIf: { hash } } as const
  expect((await client.putUnit(name, change)).kind).toBe('replaced')
  // A client sends it again if the reply is lost.
  expect((await client.putUnit(name, change)).kind).toBe('updated')
  for (const stale of [
    { ...contentOf(3), onlyIf: { hash } },
    { onlyIf: { hash } },
    { ...contentOf(3), onlyIf: 'absent' },
  ] as const)
    await expect(client.putUnit(name, { ...stale, targetState: 'inactive' })).rejects.toMatchObject(preconditionFailed)
  expect(await client.getUnit(name)).toMatchObject({ targetState: 'launched', options: parseUnitOptions(sleeping(2)) })
  await client.deleteUnit(name)
  await expect(client.putUnit(name, change)).rejects.toMatchObject(preconditionFailed)
  expect(await client.getUnit(name)).toBeUndefined()
})

it.each(['create', 'replace'])('of conditional writers that %s a unit at once, exactly one wins', async (kind) => {
  const name = `race-${kind}.service`
  const { hash = '' } = kind === 'replace' ? await client.putUnit(name, { text: sleeping(9) }) : {}
  const onlyIf = kind === 'replace' ? { hash } : 'absent'
  const states = ['launched', 'loaded', 'inactive'] as const
  const results = await Promise.allSettled(
    states.map((targetState, at) => client.putUnit(name, { text: sleeping(at), targetState, onlyIf })),
  )
  const winner = results.findIndex(({ status }) => status === 'fulfilled')
  expect(results.toSpliced(winner, 1)).toMatchObject([{ reason: preconditionFailed }, { reason: preconditionFailed }])
  expect(await client.getUnit(name)).toMatchObject({
    targetState: states[winner],
    options: parseUnitOptions(sleeping(winner)),
  })
})
