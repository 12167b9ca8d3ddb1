/** Starts that wait for other units: `StartAfter=` on any machine, and `Requires=` on the same one. */
import { sleepServiceText, startCluster } from '@cluster/testing/support/api-cluster'
import { describe, expect, it } from 'vitest'
import { put, startClusterWithView, startsOf, stateOf } from './update-cluster.ts'

const on = (machines: string, ...fleet: readonly string[]): string =>
  sleepServiceText(...[...machines].map((n) => `MachineMetadata=n=${n}`), ...fleet)

describe.each(['auto', 'slice'] as const)('StartAfter= (agent_view = %s)', (agentView) => {
  it('holds a start until each name has a ready instance, and never stops the unit', async () => {
    await using cluster = await startClusterWithView(agentView)
    cluster.machine(1).systemd.slowStart('api@2.service')
    await put(cluster, 'web.service', on('1', 'StartAfter=migrate.service api@.service'))
    await put(cluster, 'api@2.service', on('1'))
    expect((await stateOf(cluster, 'web.service')).report?.reason).toMatchObject({
      kind: 'start-after',
      text: 'waits until migrate.service and api@.service are ready (StartAfter=)',
    })
    await put(cluster, 'migrate.service', on('2').replace('[Service]', '[Service]\nType=oneshot'))
    expect((await stateOf(cluster, 'web.service')).report?.reason?.about).toBe('api@.service')
    cluster.machine(1).systemd.finishStart('api@2.service')
    await cluster.clock.advance(200)
    expect(cluster.runsOn('web.service')).toEqual([1])
    cluster.machine(1).systemd.crash('api@2.service')
    await cluster.clock.advance(10_000)
    expect(cluster.runsOn('web.service')).toEqual([1])
  })

  it('holds after a failover, when the lost machine had both units', async () => {
    await using cluster = await startClusterWithView(agentView)
    await put(cluster, 'db.service', on('1'))
    await put(cluster, 'filler.service', on('2'))
    await put(cluster, 'web.service', on('12', 'StartAfter=db.service'))
    expect(cluster.runsOn('web.service')).toEqual([1])
    await cluster.powerOff(1)
    await cluster.settle()
    expect((await stateOf(cluster, 'web.service', 2)).report?.reason?.kind).toBe('start-after')
    await cluster.powerOn(1)
    await cluster.settle()
    expect(cluster.runsOn('web.service')).toEqual([2])
  })

  it('keeps the old process and its text while the start of a new text would be held', async () => {
    await using cluster = await startClusterWithView(agentView)
    const old = await put(cluster, 'web.service', on('1'))
    const hash = await put(cluster, 'web.service', `[Unit]\nDescription=2\n${on('1', 'StartAfter=db.service')}`)
    expect(await stateOf(cluster, 'web.service')).toMatchObject({
      hash: old,
      activeState: 'active',
      report: { reason: { kind: 'start-after' } },
    })
    await put(cluster, 'db.service', sleepServiceText('Global=true', 'MachineMetadata=n=2'))
    expect((await stateOf(cluster, 'web.service')).hash).toBe(hash)
    expect(startsOf(cluster)).toEqual(['start web.service', 'restart web.service', 'start db.service'])
  })
})

it('StartAfter= does not believe the states from before a reboot, and holds a unit that would pull the waiting one in', async () => {
  await using cluster = await startCluster({ size: 1 })
  await put(cluster, 'db.service', sleepServiceText())
  await put(cluster, 'web.service', sleepServiceText('StartAfter=db.service'))
  await put(cluster, 'side.service', `[Unit]\nRequires=web.service\n${sleepServiceText()}`)
  cluster.machine(0).systemd.slowStart('db.service')
  await cluster.powerOff(0)
  await cluster.powerOn(0)
  await cluster.settle()
  expect(cluster.machine(0).systemd.upNames()).toEqual(['db.service'])
  cluster.machine(0).systemd.finishStart('db.service')
  await cluster.clock.advance(1000)
  expect(cluster.machine(0).systemd.upNames()).toEqual(['db.service', 'side.service', 'web.service'])
})

it('StartAfter= takes a global oneshot that has finished for ready', async () => {
  await using cluster = await startCluster({ size: 1 })
  await put(cluster, 'prepare.service', sleepServiceText('Global=true').replace('[Service]', '[Service]\nType=oneshot'))
  await put(cluster, 'web.service', sleepServiceText('StartAfter=prepare.service'))
  expect(cluster.runsOn('web.service')).toEqual([0])
})

describe.each(['Requires', 'BindsTo', 'PartOf'])('a launched unit with %s=', (key) => {
  async function start() {
    const cluster = await startCluster({ size: 1 })
    await put(cluster, 'docker.service', sleepServiceText())
    await put(cluster, 'web.service', `[Unit]\n${key}=docker.service\nAfter=docker.service\n${sleepServiceText()}`)
    return { cluster, systemctl: cluster.machine(0).systemd.open() }
  }

  it('runs again when the unit that took it along does, also after a restart of fleetd', async () => {
    const { cluster, systemctl } = await start()
    await using _ = cluster
    await systemctl.stop('docker.service')
    await cluster.clock.advance(1000)
    await cluster.machine(0).stopForRestart()
    await cluster.machine(0).start()
    await cluster.clock.advance(20_000)
    expect(cluster.machine(0).systemd.upNames()).toEqual([])
    expect((await stateOf(cluster, 'web.service')).report?.reason).toMatchObject({
      kind: 'stopped',
      about: 'docker.service',
    })
    await systemctl.start('docker.service')
    await cluster.clock.advance(3000)
    expect(cluster.runsOn('web.service')).toEqual([0])
  })

  it('stays stopped if it was stopped by itself first', async () => {
    const { cluster, systemctl } = await start()
    await using _ = cluster
    for (const call of [
      () => systemctl.stop('web.service'),
      () => systemctl.stop('docker.service'),
      () => systemctl.start('docker.service'),
    ]) {
      await call()
      await cluster.clock.advance(10_000)
    }
    expect(cluster.machine(0).systemd.upNames()).toEqual(['docker.service'])
  })
})
