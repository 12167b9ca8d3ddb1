/** `Persistent=true` timers carry their stamp. The fake systemd has no calendar, so these tests look at the stamp. */
import { machineIdAt, sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'

const timer = '[Timer]\nOnCalendar=daily\nPersistent=true'

async function startTimer(text = timer): Promise<TestCluster> {
  const cluster = await startCluster({ size: 2 })
  await cluster.put('bill.service', sleepServiceText(), 'loaded')
  await cluster.put('bill.timer', text)
  await cluster.clock.advance(5000)
  return cluster
}

async function drain(cluster: TestCluster, from: number): Promise<void> {
  await cluster.client.uncordon(machineIdAt(1 - from))
  await cluster.client.cordon({ machineId: machineIdAt(from), drain: true })
  await cluster.clock.advance(5000)
  expect(cluster.runsOn('bill.timer')).toEqual([1 - from])
}

function elapse({ machine, clock }: TestCluster, on: number): number {
  machine(on).systemd.elapse('bill.timer')
  return clock.nowMs()
}

const stampOn = ({ machine }: TestCluster, on: number) => machine(on).systemd.timerStampOf('bill.timer')

it('a timer that moves back does not start with the stale stamp, also if it elapsed just before the move', async () => {
  await using cluster = await startTimer()
  const first = elapse(cluster, 0)
  await drain(cluster, 0)
  expect(stampOn(cluster, 1)).toBe(first)
  const second = elapse(cluster, 1)
  await drain(cluster, 1)
  expect(stampOn(cluster, 0)).toBe(second)
  expect((await cluster.client.getState('bill.timer'))?.report?.timer).toEqual({ lastTriggerMs: second })
})

it('after a failover a timer has the time of its first start, so it makes up for its very first run', async () => {
  await using cluster = await startTimer()
  const started = stampOn(cluster, 0)
  await cluster.powerOff(0)
  await cluster.clock.advance(30_000)
  expect([cluster.runsOn('bill.timer'), stampOn(cluster, 1)]).toEqual([[1], started])
  expect((await cluster.client.getState('bill.timer'))?.report?.timer?.lastTriggerMs).toBeUndefined()
})

it('a run during an outage of the store is saved afterwards, and nothing is written until the next', async () => {
  await using cluster = await startTimer()
  for (const machine of cluster.machines) cluster.cut(machine)
  await cluster.clock.advance(2000)
  const atMs = elapse(cluster, 0)
  await cluster.clock.advance(2000)
  for (const machine of cluster.machines) cluster.heal(machine)
  await cluster.clock.advance(10_000)
  const read = () => cluster.store.get('/_coreos.com/fleet/job/bill.timer/timer-stamp')
  const entry = await read()
  expect(JSON.parse(entry?.value ?? '')).toMatchObject({ atMs, hasElapsed: true })
  await cluster.machine(0).stopForRestart()
  await cluster.machine(0).start()
  await cluster.clock.advance(100_000)
  expect(await read()).toEqual(entry)
})

it('a timer that is destroyed and started again begins anew, whatever stamp its machine still has', async () => {
  await using cluster = await startTimer()
  elapse(cluster, 0)
  await cluster.client.deleteUnit('bill.timer')
  await cluster.clock.advance(5000)
  expect((await cluster.keys()).filter((key) => key.startsWith('job/bill.timer'))).toEqual([])
  const nowMs = cluster.clock.nowMs()
  await cluster.put('bill.timer', timer)
  await cluster.clock.advance(5000)
  expect(stampOn(cluster, 0)).toBeGreaterThanOrEqual(nowMs)
})

it.each(['{"atMs":9999999999999,"hasElapsed":true,"machine":"x"}', '{'])('the stamp %s is replaced', async (value) => {
  await using cluster = await startTimer()
  await cluster.store.put('/_coreos.com/fleet/job/bill.timer/timer-stamp', value)
  const atMs = elapse(cluster, 0)
  await drain(cluster, 0)
  expect(stampOn(cluster, 1)).toBe(atMs)
})

it.each([timer.replace('true', 'no'), `${timer}\n[X-Fleet]\nGlobal=true`])('%j has no key', async (text) => {
  await using cluster = await startTimer(text)
  elapse(cluster, 0)
  await cluster.clock.advance(5000)
  expect(await cluster.value('job/bill.timer/timer-stamp')).toBeUndefined()
})

it('any timer keeps the time of its last run when it is started again, also after a restart of fleetd', async () => {
  await using cluster = await startTimer(timer.replace('true', 'no'))
  const lastTriggerMs = elapse(cluster, 0)
  const reported = async () => {
    await cluster.clock.advance(5000)
    return (await cluster.client.getState('bill.timer'))?.report?.timer
  }
  await cluster.client.order('bill.timer', { kind: 'restart' })
  expect(await reported()).toEqual({ lastTriggerMs })
  expect(cluster.machine(0).systemd.runtimeOf('bill.timer')?.timer?.lastTriggerMs).toBeUndefined()
  await cluster.machine(0).stopForRestart()
  await cluster.machine(0).start()
  expect(await reported()).toEqual({ lastTriggerMs })
})
