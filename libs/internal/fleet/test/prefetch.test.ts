/** The agent has the files and the image of a text before it loads the text. */
import { isUnitReady } from '@cluster/fleet-api'
import { KvError } from '@cluster/kv'
import { sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { describe, expect, it, vi } from 'vitest'
import { keyspace, put, putBlob, putFileSet, serviceWithFiles, startsOf, stateOf } from './update-cluster.ts'

const setsOf = (cluster: TestCluster): readonly string[] => [...cluster.machine(0).files.sets.keys()]
const start = () => startCluster({ size: 1, config: { agentTtlSeconds: 60, engineIntervalMs: 30_000 } })

describe('files', () => {
  it('arrive before the start, a change restarts, and the old text brings the old files without the store', async () => {
    await using cluster = await start()
    const [one, two] = [await putFileSet(cluster, 'one'), await putFileSet(cluster, 'two')]
    await put(cluster, 'a.service', serviceWithFiles(one))
    expect(cluster.machine(0).files.sets.get(one)).toEqual([{ path: 'conf', content: new TextEncoder().encode('one') }])
    await put(cluster, 'a.service', serviceWithFiles(two))
    await cluster.store.deletePrefix(keyspace.blobs)
    await put(cluster, 'a.service', serviceWithFiles(one))
    await cluster.powerOff(0)
    await cluster.powerOn(0)
    await cluster.settle()
    expect(startsOf(cluster)).toEqual(['start', 'restart', 'restart', 'start'].map((verb) => `${verb} a.service`))
    expect(cluster.machine(0).systemd.textOf('a.service')).toContain(one)
  })

  it('stay while a process has their text, and go ten minutes after it', async () => {
    await using cluster = await start()
    const [one, two] = [await putFileSet(cluster, 'one'), await putFileSet(cluster, 'two')]
    await put(cluster, 'a.service', serviceWithFiles(one, 'OnFileChange=reload'))
    await put(cluster, 'a.service', serviceWithFiles(two, 'OnFileChange=reload'))
    await cluster.machine(0).stopForRestart()
    await cluster.machine(0).start()
    await cluster.clock.advance(700_000)
    expect(setsOf(cluster)).toEqual([one, two])
    cluster.machine(0).systemd.crash('a.service')
    await cluster.clock.advance(590_000)
    expect(setsOf(cluster)).toEqual([one, two])
    await cluster.clock.advance(20_000)
    expect(setsOf(cluster)).toEqual([two])
  })

  it.each([
    [
      'its file conf is missing in the store',
      async (cluster: TestCluster) => {
        const fileSet = await putFileSet(cluster, 'two')
        await cluster.store.delete(keyspace.blob(await putBlob(cluster, 'two')))
        return fileSet
      },
    ],
    [
      'its file conf is damaged in the store',
      async (cluster: TestCluster) => {
        const fileSet = await putFileSet(cluster, 'two')
        await cluster.store.put(keyspace.blob(await putBlob(cluster, 'two')), 'dHdp')
        return fileSet
      },
    ],
    ['a path leaves its directory', (cluster: TestCluster) => putFileSet(cluster, 'two', '../../trust/key')],
    [
      'no space left',
      (cluster: TestCluster) => {
        cluster.machine(0).files.isFull = true
        return putFileSet(cluster, 'two')
      },
    ],
  ])('that cannot be had leave the old process alone, and delay no other unit: %s', async (text, breakFiles) => {
    await using cluster = await start()
    const old = await put(cluster, 'a.service', serviceWithFiles(await putFileSet(cluster, 'one')))
    const hash = await put(cluster, 'a.service', serviceWithFiles(await breakFiles(cluster)), 0)
    await put(cluster, 'b.service', sleepServiceText(), 100)
    expect(startsOf(cluster)).toEqual(['start a.service', 'start b.service'])
    await cluster.clock.advance(10_000)
    const state = await stateOf(cluster, 'a.service')
    expect([state.hash, isUnitReady(state)]).toEqual([old, true])
    expect(state.report?.fetch).toMatchObject({ hash, reason: { kind: 'files', text: expect.stringContaining(text) } })
  })

  it('are tried again, and hold back a unit that pulls theirs in', async () => {
    await using cluster = await start()
    cluster.machine(0).files.isFull = true
    await put(cluster, 'a.service', serviceWithFiles(await putFileSet(cluster, 'one')), 0)
    await put(cluster, 'b.service', `[Unit]\nWants=a.service\n${sleepServiceText()}`, 10_000)
    expect((await stateOf(cluster, 'a.service')).report).toMatchObject({
      start: { status: 'failed' },
      reason: { kind: 'files' },
    })
    expect((await stateOf(cluster, 'b.service')).report?.reason?.kind).toBe('fetching')
    cluster.machine(0).files.isFull = false
    await cluster.clock.advance(60_000)
    expect(cluster.machine(0).systemd.upNames()).toEqual(['a.service', 'b.service'])
    expect((await stateOf(cluster, 'a.service')).report?.fetch).toBeUndefined()
  })

  it('do not count as failed while the store does not answer', async () => {
    await using cluster = await start()
    const { kv } = cluster.machine(0)
    const get = kv.get
    const spy = vi.spyOn(kv, 'get').mockImplementation(async (key, signal) => {
      if (key.startsWith(keyspace.blobs)) throw new KvError('kv/timeout', 'no answer')
      return await get(key, signal)
    })
    const hash = await put(cluster, 'a.service', serviceWithFiles(await putFileSet(cluster, 'one')), 60_000)
    const { loadState, report } = await stateOf(cluster, 'a.service')
    expect([loadState, report?.fetch, report?.reason]).toEqual(['stub', { hash }, undefined])
    spy.mockRestore()
    await cluster.clock.advance(5000)
    expect(cluster.runsOn('a.service')).toEqual([0])
  })
})

describe('an image', () => {
  const container = (image: string, budget = 'MaxUnavailable=1'): string =>
    `[Service]\nExecStart=/usr/bin/docker run --rm ${image}\n[X-Fleet]\n${budget}`

  it('is pulled while the old process serves, and a pull that hangs does not block the next text', async () => {
    await using cluster = await start()
    const { systemd } = cluster.machine(0)
    systemd.onPull('web:2', () => new Promise(() => undefined))
    systemd.onPull('web:3', () => cluster.clock.sleep(20_000).then(() => undefined))
    const old = await put(cluster, 'a.service', container('web:1'))
    await put(cluster, 'a.service', container('web:2'))
    const hash = await put(cluster, 'a.service', container('web:3'))
    expect(await stateOf(cluster, 'a.service')).toMatchObject({
      hash: old,
      activeState: 'active',
      report: { fetch: { hash } },
    })
    expect(startsOf(cluster)).toEqual(['start a.service'])
    await cluster.clock.advance(20_000)
    expect(startsOf(cluster)).toEqual(['start a.service', 'restart a.service'])
  })

  it('that cannot be pulled never stops the old process, which can still be restarted', async () => {
    await using cluster = await start()
    cluster.machine(0).systemd.onPull('web:2', async () => 'manifest unknown')
    await put(cluster, 'a.service', container('web:1'))
    await put(cluster, 'a.service', container('web:2'), 10_000)
    expect((await stateOf(cluster, 'a.service')).report?.fetch?.reason).toMatchObject({
      kind: 'image',
      text: 'the image web:2 cannot be pulled: manifest unknown',
    })
    await cluster.ask('PUT', '/fleet/v1/units/a.service/order', { kind: 'restart' })
    await cluster.clock.advance(1000)
    await put(cluster, 'a.service', container('web:1'))
    expect(startsOf(cluster)).toEqual(['start a.service', 'restart a.service'])
    expect((await stateOf(cluster, 'a.service')).report?.fetch).toBeUndefined()
  })

  it('shows as a fetch at a first start, and is left to the unit if it has no budget', async () => {
    await using cluster = await start()
    cluster.machine(0).systemd.onPull('web:1', () => cluster.clock.sleep(20_000).then(() => 'no route to host'))
    const hash = await put(cluster, 'a.service', container('web:1'))
    await put(cluster, 'b.service', container('web:1', 'Recover=no'))
    expect(await stateOf(cluster, 'a.service')).toMatchObject({ hash, report: { fetch: { hash } } })
    await cluster.clock.advance(20_000)
    expect(startsOf(cluster)).toEqual(['start b.service', 'start a.service'])
  })
})

describe('OnFileChange=reload', () => {
  async function startReloading() {
    const cluster = await start()
    const update = async (content: string) =>
      put(cluster, 'a.service', serviceWithFiles(await putFileSet(cluster, content), 'OnFileChange=reload'))
    await update('one')
    return { cluster, update, before: await stateOf(cluster, 'a.service') }
  }

  it('keeps the process, also through a restart of fleetd', async () => {
    const { cluster, update, before } = await startReloading()
    await using _ = cluster
    const hash = await update('two')
    await cluster.machine(0).kill()
    await cluster.machine(0).start()
    await cluster.clock.advance(10_000)
    const { report, ...state } = await stateOf(cluster, 'a.service')
    expect([state.hash, report?.invocation, report?.isOutdated]).toEqual([hash, before.report?.invocation, undefined])
    expect(startsOf(cluster)).toEqual(['start a.service', 'reload-unit a.service'])
  })

  it('reports a failed reload as a failure of that text, and reloads again on the way back', async () => {
    const { cluster, update, before } = await startReloading()
    await using _ = cluster
    cluster.machine(0).systemd.failNextReload('a.service')
    cluster.machine(0).systemd.say('a.service', 'conf: unknown directive')
    const hash = await update('two')
    await cluster.clock.advance(60_000)
    const reason = { kind: 'reload-failed', log: ['conf: unknown directive'] }
    expect(await stateOf(cluster, 'a.service')).toMatchObject({
      hash,
      report: { isOutdated: true, reason, start: { status: 'failed' }, job: { kind: 'reload', result: 'failed' } },
    })
    await update('one')
    expect(await stateOf(cluster, 'a.service')).toEqual(before)
    expect(startsOf(cluster)).toEqual(['start a.service', 'reload-unit a.service', 'reload-unit a.service'])
  })

  it('needs no reload when Restart= has started the new text', async () => {
    const { cluster, update } = await startReloading()
    await using _ = cluster
    cluster.machine(0).systemd.failNextReload('a.service')
    await update('two')
    cluster.machine(0).systemd.crash('a.service')
    await cluster.clock.advance(10_000)
    const { report } = await stateOf(cluster, 'a.service')
    expect([report?.isOutdated, report?.reason, startsOf(cluster).length]).toEqual([undefined, undefined, 2])
  })
})
