/** What a hostile or revoked machine has reported about a unit must not keep the unit from running elsewhere. */
import { createFleetClient, createInProcessTransport, hasAgentAcceptedOrder } from '@cluster/fleet-api'
import { machineIdAt, sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { createKeyspace, removeMachineRecords } from '../src/index.ts'
import { decodeJobObject } from '../src/registry/codec.ts'

const keyspace = createKeyspace()
const [unit, hourMs] = ['pay.service', 3_600_000]
const [honest, hostile] = [machineIdAt(0), machineIdAt(1)]

let cluster: TestCluster
beforeEach(async () => {
  cluster = await startCluster({ size: 2 })
  await cluster.ask('PUT', `/fleet/v1/cordons/${honest}`, {})
  await cluster.put(unit, sleepServiceText())
  await cluster.clock.advance(1000)
  await cluster.ask('DELETE', `/fleet/v1/cordons/${honest}`)
  await cluster.machine(1).powerOff()
})
afterEach(() => cluster[Symbol.asyncDispose]())

const idIn = (aheadMs: number): string => String(Math.floor(cluster.clock.nowMs() + aheadMs)).padStart(13, '0')
const connect = () => createFleetClient('test', createInProcessTransport(cluster.machine(0).fleet().api))
const invocation = () => cluster.machine(0).systemd.runtimeOf(unit)?.invocationId

async function reportEnd(order?: string): Promise<void> {
  const object = decodeJobObject((await cluster.value(`job/${unit}/object`)) ?? '')
  const record = { machine: hostile, bootId: 'x', hash: object.ok && object.value.hash, report: { order } }
  await cluster.store.put(keyspace.ended(unit), JSON.stringify(record))
}

async function expectOrdersToWork(): Promise<void> {
  for (const kind of ['start', 'restart', 'restart']) {
    const before = invocation()
    await cluster.ask('PUT', `/fleet/v1/units/${unit}/order`, { kind })
    await cluster.clock.advance(100)
    expect([cluster.runsOn(unit), invocation() === before], kind).toEqual([[0], false])
  }
}

it.each<[string, () => string]>([
  ['the far future', () => '9999999999999'],
  ['tomorrow', () => idIn(23 * hourMs)],
  ['the next hour', () => idIn(hourMs)],
  ['one digit, which sorts last', () => '9'],
])('a false order ID in a completion record blocks no start or restart: %s', async (_, order) => {
  await reportEnd(order())
  await cluster.clock.advance(20_000)
  expect(cluster.runsOn(unit)).toEqual([])
  await expectOrdersToWork()
})

it.each([12, 24])(
  'a state that reports an order %i hours ahead does not push new orders out of range',
  async (hours) => {
    await reportEnd()
    await cluster.clock.advance(20_000)
    const state = { loadState: 'loaded', activeState: 'inactive', report: { order: idIn(hours * hourMs) } }
    await cluster.store.put(keyspace.unitState(unit, hostile), JSON.stringify(state))
    await expectOrdersToWork()
  },
)

it('a machine forgets an order that it took from a clock that was almost a day ahead', async () => {
  await cluster.clock.advance(20_000)
  await cluster.store.put(keyspace.order(unit), `{"id":"${idIn(23 * hourMs)}","kind":"stop"}`, { ttlSeconds: 30 })
  await cluster.clock.advance(40_000)
  expect(cluster.runsOn(unit)).toEqual([])
  await expectOrdersToWork()
})

it('a client does not take an order ID from the future for the answer to its own', () => {
  const answers = [0, hourMs, 25 * hourMs].map((aheadMs) => hasAgentAcceptedOrder({ order: idIn(aheadMs) }, idIn(0)))
  expect(answers).toEqual([true, true, false])
})

it.each([
  ['before', 0],
  ['after', 20_000],
])(
  'a service that a machine has reported as ended runs when that machine is revoked %s the unit has moved',
  async (_, waitMs) => {
    await reportEnd('9999999999999')
    await cluster.clock.advance(waitMs)
    expect(cluster.runsOn(unit)).toEqual([])
    await removeMachineRecords(cluster.store, keyspace, hostile, { keep: 'nothing' })
    await cluster.clock.advance(1000)
    expect(cluster.runsOn(unit)).toEqual([0])
    // Events name the machine on purpose, and decide nothing.
    const entries = (await cluster.store.range('/')).entries.filter(({ key }) => !key.includes('-data/events/'))
    expect(entries.filter(({ key, value }) => (key + value).includes(hostile) && !key.endsWith('came-from'))).toEqual(
      [],
    )
  },
)

it.each([
  ['before', 0],
  ['after', 20_000],
])('a oneshot stays finished when its machine is revoked %s it has moved, until it is started', async (_, waitMs) => {
  await cluster.put(unit, '[Service]\nType=simple\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/true')
  await reportEnd('9999999999999')
  await cluster.clock.advance(waitMs)
  await removeMachineRecords(cluster.store, keyspace, hostile, { keep: 'nothing' })
  await cluster.clock.advance(20_000)
  expect([await cluster.value(`job/${unit}/target`), invocation()]).toEqual([honest, undefined])
  await expectOrdersToWork()
})

it('a report with an infinite start time does not end the watches of clients', async () => {
  await cluster.store.put(keyspace.unitState(unit, hostile), '{"activeState":"active","report":{"startedAtMs":1e999}}')
  await cluster.clock.advance(100)
  const readSnapshot = async () => {
    const kinds: string[] = []
    for await (const { kind } of connect().watch({ withDetails: true })) {
      kinds.push(kind)
      if (kind === 'synced' || kind === 'disconnected') break
    }
    return kinds
  }
  expect(await cluster.wait(readSnapshot())).toEqual(expect.arrayContaining(['state', 'synced']))
})
