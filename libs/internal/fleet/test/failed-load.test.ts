/** A unit file that cannot be loaded, as on a full /run, is retried with back-off and does not block a stop. */
import { sleepServiceText, startCluster } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'
import { put, stateOf } from './update-cluster.ts'

const db = 'db.service'

it.each([
  ['waits for its AtMostOne= claim', sleepServiceText('AtMostOne=true')],
  ['waits for nothing else', sleepServiceText()],
])('the load of a unit that %s is retried with back-off despite a restart, and reported', async (_what, text) => {
  await using cluster = await startCluster({ size: 1 })
  const { systemd } = cluster.machine(0)
  // A daemon-reload signals a change of this unit, which triggers the next round.
  await cluster.put('other.service', sleepServiceText())
  systemd.refuseLoad(db)
  await cluster.put(db, text)
  await cluster.clock.advance(2000)
  expect((await cluster.ask('PUT', `/fleet/v1/units/${db}/order`, { kind: 'restart' })).json).toHaveProperty('id')
  await cluster.clock.advance(8000)
  expect(systemd.calls().filter((call) => call === 'reload').length).toBeLessThan(10)
  expect((await stateOf(cluster, db)).report?.reason?.kind).toBe('refused')
  systemd.allow(db)
  await cluster.clock.advance(30_000)
  expect(cluster.runsOn(db)).toEqual([0])
})

it.each([
  ['a stop order', 'MaxUnavailable=2', `${db}/order`, { kind: 'stop' }],
  ['the target state loaded', '[Service]\nNice=1', db, { desiredState: 'loaded' }],
])('%s stops a unit at once although its new text cannot be loaded', async (_what, change, path, body) => {
  await using cluster = await startCluster({ size: 1 })
  const { systemd } = cluster.machine(0)
  await put(cluster, db, sleepServiceText('MaxUnavailable=1'))
  systemd.refuseLoad(db)
  await put(cluster, db, `${sleepServiceText('MaxUnavailable=1')}\n${change}`)
  await cluster.clock.advance(60_000)
  expect(cluster.runsOn(db)).toEqual([0])
  expect((await cluster.ask('PUT', `/fleet/v1/units/${path}`, body)).status).toBeLessThan(300)
  await cluster.clock.advance(200)
  expect(cluster.runsOn(db)).toEqual([])
  systemd.allow(db)
  await cluster.clock.advance(60_000)
  expect(systemd.textOf(db)).toContain(change.split('\n').at(-1))
})
