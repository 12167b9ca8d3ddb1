/** What the agent does when the text of a unit changes. */
import { createHash } from 'node:crypto'
import { isUnitReady, unitStatusOf } from '@cluster/fleet-api'
import { machineIdAt, sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { hashOptions } from '@cluster/unit-file/internal'
import { loadableUnit } from '@cluster/unit-manager'
import { describe, expect, it, vi } from 'vitest'
import { encodeJobObject, encodeUnitText } from '../src/registry/codec.ts'
import { createRegistry } from '../src/registry/registry.ts'
import { keyspace, put, startClusterWithView, startsOf, stateOf } from './update-cluster.ts'

const oneshot = (program: string, ...fleet: readonly string[]): string =>
  ['[Service]', 'Type=oneshot', `ExecStart=${program}`, '[X-Fleet]', ...fleet].join('\n')

it('a text that fleet 1.0 has stored with blanks around a value does not look outdated', async () => {
  const text = '[Service]\nExecStart=  /bin/sleep infinity \n'
  await using cluster = await startCluster({ size: 1 })
  const [name, hash] = ['a.service', createHash('sha1').update(text).digest('hex')]
  await cluster.store.put(keyspace.unitText(hash), encodeUnitText(text))
  await cluster.store.put(keyspace.targetState(name), 'launched')
  await cluster.store.put(keyspace.jobObject(name), encodeJobObject({ name, hash }))
  await cluster.clock.advance(10_000)
  const { options = [], ...unit } = (await cluster.client.getUnit(name)) ?? {}
  const status = unitStatusOf({
    state: await stateOf(cluster, name),
    unit: { ...unit, options, isGlobal: false, hash: hashOptions(options) },
  })
  expect([status.kind, startsOf(cluster)]).toEqual(['running', ['start a.service']])
})

it('a unit that fleet 1.0 has started from such a text is taken over without a restart', async () => {
  const text = '[Service]\nExecStart=  /bin/sleep infinity \n'
  await using cluster = await startCluster({ size: 1 })
  const [name, hash] = ['a.service', createHash('sha1').update(text).digest('hex')]
  const { id, systemd, kill, start } = cluster.machine(0)
  await kill()
  const units = systemd.open()
  await units.load(name, loadableUnit(sleepServiceText()))
  await cluster.wait(units.reload().then(() => units.start(name)))
  await cluster.store.put(keyspace.unitText(hash), encodeUnitText(text))
  await cluster.store.put(keyspace.targetState(name), 'launched')
  await cluster.store.put(keyspace.target(name), id)
  await cluster.store.put(keyspace.jobObject(name), encodeJobObject({ name, hash }))
  const invocation = async () => (await units.list()).get(name)?.invocationId
  const before = await invocation()
  await start()
  await cluster.clock.advance(30_000)
  expect([(await stateOf(cluster, name)).activeState, await invocation()]).toEqual(['active', before])
})

describe('a change of settings', () => {
  it('is loaded and restarts nothing, also if it came while fleetd was stopped', async () => {
    await using cluster = await startCluster({ size: 1 })
    await put(cluster, 'a.service', sleepServiceText())
    const hash = await put(cluster, 'a.service', sleepServiceText('MaxUnavailable=1'))
    expect(await stateOf(cluster, 'a.service')).toMatchObject({ hash, report: { start: { status: 'succeeded' } } })

    await cluster.machine(0).kill()
    const next = await put(cluster, 'a.service', sleepServiceText('MaxUnavailable=2'))
    await cluster.store.delete(keyspace.unitText(hash))
    await cluster.machine(0).start()
    await cluster.clock.advance(10_000)
    const state = await stateOf(cluster, 'a.service')
    expect([state.hash, state.report?.isOutdated]).toEqual([next, undefined])
    expect(startsOf(cluster)).toEqual(['start a.service'])
  })

  it('does not run a finished oneshot again, here or on the next machine, and it stays ready', async () => {
    await using cluster = await startCluster({ size: 2 })
    await put(cluster, 'a.service', oneshot('/bin/true', 'Recover=no'))
    await put(cluster, 'a.service', oneshot('/bin/true', 'Recover=restart'))
    const { machineId } = await stateOf(cluster, 'a.service')
    await cluster.powerOff(machineId)
    await cluster.settle()
    const hash = await put(cluster, 'a.service', oneshot('/bin/true', 'Recover=move'))
    const state = await stateOf(cluster, 'a.service')
    expect([state.hash, state.machineId === machineId, isUnitReady(state)]).toEqual([hash, false, true])
    expect(startsOf(cluster)).toEqual(['start a.service'])
  })
})

it('a run is outdated until systemd has replaced it', async () => {
  await using cluster = await startCluster({ size: 1 })
  await put(cluster, 'a.service', sleepServiceText())
  cluster.machine(0).systemd.slowStop('a.service')
  const hash = await put(cluster, 'a.service', `${sleepServiceText()}\nNice=1`)
  await cluster.machine(0).kill()
  await cluster.machine(0).start()
  await cluster.clock.advance(10_000)
  expect(await stateOf(cluster, 'a.service')).toMatchObject({ hash, report: { isOutdated: true } })
  cluster.machine(0).systemd.finishStop('a.service')
  await cluster.clock.advance(3000)
  const { activeState, report } = await stateOf(cluster, 'a.service')
  expect([activeState, report?.isOutdated]).toEqual(['active', undefined])
})

it('a oneshot that gets its old text and its old end back does not run, and is ready', async () => {
  await using cluster = await startCluster({ size: 1 })
  const hash = await put(cluster, 'a.service', oneshot('/bin/true'))
  const ended = (await cluster.value('job/a.service/ended')) ?? ''
  await put(cluster, 'a.service', oneshot('/bin/false'))
  await cluster.store.put(keyspace.ended('a.service'), ended)
  await cluster.store.put(keyspace.jobObject('a.service'), encodeJobObject({ name: 'a.service', hash }))
  await cluster.clock.advance(3000)
  const state = await stateOf(cluster, 'a.service')
  expect([state.hash, isUnitReady(state)]).toEqual([hash, true])
  expect(startsOf(cluster)).toEqual(['start a.service', 'restart a.service'])
})

describe.each(['auto', 'slice'] as const)(
  'the text of a global unit for one machine (agent_view = %s)',
  (agentView) => {
    const next = loadableUnit(`[Unit]\nDescription=new\n${sleepServiceText('Global=true')}`)
    const key = keyspace.machineText('g.service', machineIdAt(1))

    async function start(): Promise<TestCluster> {
      const cluster = await startClusterWithView(agentView)
      await put(cluster, 'g.service', sleepServiceText('Global=true'))
      return cluster
    }
    const restarts = ({ machines }: TestCluster): readonly number[] =>
      machines.map(({ systemd }) => systemd.calls().filter((call) => call === 'restart g.service').length)

    it('reaches only that machine, outlives garbage collection, and restarts nothing when the object follows', async () => {
      await using cluster = await start()
      const reads = vi.spyOn(cluster.machine(2).kv, 'range')
      await cluster.store.put(key, next.hash)
      await cluster.clock.advance(1000)
      expect([restarts(cluster), cluster.runsOn('g.service')]).toEqual([
        [0, 0, 0],
        [0, 1, 2],
      ])
      await cluster.store.put(keyspace.unitText(next.hash), encodeUnitText(next.text))
      await cluster.clock.advance(1000)
      expect(restarts(cluster)).toEqual([0, 1, 0])
      expect(reads).not.toHaveBeenCalled()
      expect(await stateOf(cluster, 'g.service', 1)).toMatchObject({
        hash: next.hash,
        report: { machineText: next.hash },
      })
      expect((await createRegistry(cluster.store, keyspace).readView()).unreferencedTexts.size).toBe(0)

      await cluster.store.put(keyspace.jobObject('g.service'), encodeJobObject({ name: 'g.service', hash: next.hash }))
      await cluster.store.delete(key)
      await cluster.clock.advance(5000)
      expect(restarts(cluster)).toEqual([1, 1, 1])
      expect((await stateOf(cluster, 'g.service', 1)).report?.machineText).toBeUndefined()
    })

    it('is taken back when its key goes, which forgetting the machine does', async () => {
      await using cluster = await start()
      await cluster.store.put(keyspace.unitText(next.hash), encodeUnitText(next.text))
      await cluster.store.put(key, next.hash)
      await cluster.clock.advance(1000)
      await cluster.machine(1).stop()
      await createRegistry(cluster.store, keyspace).forgetMachine(machineIdAt(1))
      await cluster.machine(1).start()
      await cluster.clock.advance(10_000)
      expect(restarts(cluster)).toEqual([0, 2, 0])
      expect(cluster.machine(1).systemd.textOf('g.service')).not.toContain('new')
    })
  },
)
