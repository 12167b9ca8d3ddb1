/** The agent reports whether the latest start of a unit has succeeded. */
import type { AgentUnitReport } from '@cluster/fleet-api'
import { sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'

async function reportAfter(cluster: TestCluster, ms: number): Promise<AgentUnitReport> {
  await cluster.clock.advance(ms)
  const { report = {} }: { report?: AgentUnitReport } = (await cluster.ask('GET', '/fleet/v1/state/a.service')).json
  return report
}
const startAfter = async (cluster: TestCluster, ms: number) => (await reportAfter(cluster, ms)).start
const up = { status: 'succeeded', outcome: 'up' }

it('a simple service has started once it has survived its first second, and a later crash does not change that', async () => {
  await using cluster = await startCluster({ size: 1 })
  await cluster.put('a.service', sleepServiceText())
  expect(await startAfter(cluster, 900)).toEqual({ status: 'pending' })
  expect(await startAfter(cluster, 200)).toEqual(up)
  cluster.machine(0).systemd.crash('a.service')
  expect(await startAfter(cluster, 2000)).toEqual(up)
})

it('a simple service that crashes in its first second has failed', async () => {
  await using cluster = await startCluster({ size: 1 })
  await cluster.put('a.service', sleepServiceText())
  await cluster.clock.advance(500)
  cluster.machine(0).systemd.crash('a.service')
  expect(await reportAfter(cluster, 1000)).toMatchObject({ start: { status: 'failed' }, reason: expect.anything() })
})

it('a service in a restart loop has failed, until one run lasts', async () => {
  await using cluster = await startCluster({ size: 1 })
  await cluster.put('a.service', `${sleepServiceText()}\nRestart=always`)
  for (let crashes = 0; crashes < 24; crashes++) {
    await cluster.clock.advance(500)
    cluster.machine(0).systemd.crash('a.service')
  }
  expect(await startAfter(cluster, 1000)).toMatchObject({ status: 'failed' })
  expect(await startAfter(cluster, 4000)).toEqual(up)
})

it('a service that notifies is pending as long as its job runs, and has started as soon as the job is done', async () => {
  await using cluster = await startCluster({ size: 1 })
  cluster.machine(0).systemd.slowStart('a.service')
  await cluster.put('a.service', `${sleepServiceText()}\nType=notify`)
  expect(await startAfter(cluster, 20_000)).toEqual({ status: 'pending' })
  cluster.machine(0).systemd.finishStart('a.service')
  expect(await startAfter(cluster, 100)).toEqual(up)
})

it.each([
  ['ended', '[Service]\nType=oneshot\nExecStart=/bin/true'],
  ['skipped', `[Unit]\nConditionPathExists=/nonexistent/x\n${sleepServiceText()}`],
])('a start succeeds with the outcome %s', async (outcome, text) => {
  await using cluster = await startCluster({ size: 1 })
  await cluster.put('a.service', text)
  expect(await startAfter(cluster, 900)).toEqual({ status: 'succeeded', outcome })
})

it('a unit that cannot be loaded has failed, until a retry starts it', async () => {
  await using cluster = await startCluster({ size: 1 })
  cluster.machine(0).systemd.refuse('a.service')
  await cluster.put('a.service', sleepServiceText())
  expect(await startAfter(cluster, 1000)).toEqual({ status: 'failed' })
  cluster.machine(0).systemd.allow('a.service')
  expect(await startAfter(cluster, 10_000)).toEqual(up)
})

it('an order and a new text are each a new start, and a stopped unit has none', async () => {
  await using cluster = await startCluster({ size: 1 })
  await cluster.put('a.service', sleepServiceText())
  expect(await startAfter(cluster, 5000)).toEqual(up)
  const { id } = (await cluster.ask('PUT', '/fleet/v1/units/a.service/order', { kind: 'restart' })).json
  expect(await reportAfter(cluster, 100)).toMatchObject({ order: id, start: { status: 'pending' } })
  expect(await startAfter(cluster, 5000)).toEqual(up)
  await cluster.put('a.service', `${sleepServiceText()}\nNice=1`)
  expect(await startAfter(cluster, 500)).toEqual({ status: 'pending' })
  expect(await startAfter(cluster, 5000)).toEqual(up)
  await cluster.ask('PUT', '/fleet/v1/units/a.service', { desiredState: 'loaded' })
  expect(await startAfter(cluster, 2000)).toBeUndefined()
})

it('a restart of fleetd leaves a start succeeded', async () => {
  await using cluster = await startCluster({ size: 1 })
  await cluster.put('a.service', sleepServiceText())
  await cluster.clock.advance(5000)
  await cluster.machine(0).stopForRestart()
  await cluster.machine(0).start()
  expect(await startAfter(cluster, 500)).toEqual(up)
})
