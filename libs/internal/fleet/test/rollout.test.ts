/** Applications on the real engine and agents. The decisions themselves are tested in `@cluster/rollout`. */
import { describe, expect, it } from 'vitest'
import { createWorld, keyspace, service, type World, web } from './rollout-world.ts'

const three = (version: string) => [1, 2, 3].map((number) => `web@${number}=${version}`)
const job = (version: string, ...lines: string[]) => service('migrate.service', version, [], ['Type=oneshot', ...lines])

/** Returns a check for each step of time, and the fewest ready instances that it has seen. */
function watchReady(world: World, group: string) {
  const counts: number[] = []
  return { each: async () => counts.push(await world.readyCount(group)), fewest: () => Math.min(...counts) }
}

describe('an update', () => {
  it('creates the template and its instances, and replaces them behind a spare', async () => {
    await using world = await createWorld()
    expect(await world.apply([web('v1')])).toBe('done')
    expect(world.running()).toEqual(three('v1'))
    expect((await world.registry.readView()).units.get('web@.service')?.targetState).toBe('inactive')

    const ready = watchReady(world, 'web@.service')
    expect(await world.apply([web('v2')], ready.each)).toBe('done')
    await world.clock.advance(2000)
    expect([world.running(), ready.fewest()]).toEqual([three('v2'), 3])
    expect(await world.stepsOf('web@.service')).toBeUndefined()
  })

  it('fails on the spare if it never gets ready, with the check and the log', async () => {
    await using world = await createWorld({ logOf: () => [{ timeMs: 1, message: 'no column "tax"' }] })
    await world.apply([web('v1')])
    const before = world.invocations()
    expect(await world.apply([web('never-ready')])).toBe('rolled-back')
    await world.clock.advance(2000)
    expect(world.invocations()).toEqual(before)
    expect((await world.application())?.revisions[1]?.failure).toMatchObject({
      unit: 'web@4.service',
      reason: { kind: 'ready-timeout', timeoutMs: 20_000, detail: 'GET /: 500' },
      log: ['no column "tax"'],
    })
  })

  it('fails on the spare if it crashes three seconds after each start, with the cause and the log', async () => {
    await using world = await createWorld()
    await world.apply([web('v1')])
    const before = world.invocations()
    const crash = () => {
      for (const { systemd } of world.machines) {
        const { startedAtMs = Number.POSITIVE_INFINITY } = systemd.runtimeOf('web@4.service') ?? {}
        if (world.clock.nowMs() - startedAtMs < 3000) continue
        systemd.say('web@4.service', 'no licence')
        systemd.crash('web@4.service')
      }
    }
    expect(await world.apply([web('v2')], crash)).toBe('rolled-back')
    await world.clock.advance(2000)
    expect(world.invocations()).toEqual(before)
    expect((await world.application())?.revisions[1]?.failure).toMatchObject({
      reason: { kind: 'exits', count: 3, detail: expect.stringContaining('status 1') },
      log: ['no licence'],
    })
  })

  it('goes on under the next leader, and after an outage in which all states expire', async () => {
    await using world = await createWorld({ machines: 4 })
    await world.apply([web('v1')])
    await world.commit([web('v2')])
    await world.until(() => world.running().includes('web@1=v2'))
    const leader = await world.leader()
    await leader.kill()
    await leader.start()
    await world.until(() => world.running().includes('web@2=v2'))
    for (const machine of world.machines) world.cut(machine)
    await world.clock.advance(30_000)
    for (const machine of world.machines) world.heal(machine)
    expect(await world.outcome()).toBe('done')
    expect([1, 2, 3].map((number) => world.startsOf(`web@${number}.service`))).toEqual([2, 2, 2])
  })

  it('rolls a global unit one machine at a time, and leaves no key of it behind', async () => {
    await using world = await createWorld()
    const edge = (version: string) => service('edge.service', version, ['Global=true', 'Port=80', 'DrainSec=1'])
    await world.apply([edge('v1')])
    const ready = watchReady(world, 'edge.service')
    expect(await world.apply([edge('v2')], ready.each)).toBe('done')
    expect(await world.apply([edge('never-ready')], ready.each)).toBe('rolled-back')
    expect([world.running(), ready.fewest()]).toEqual([['edge=v2', 'edge=v2', 'edge=v2'], 2])
    expect([world.startsOf('edge.service'), (await world.registry.readView()).records.machineText.size]).toEqual([8, 0])
  })

  it('does not wait for a global unit on a machine that a conflict keeps it off', async () => {
    await using world = await createWorld()
    await world.apply([service('db.service', 'v1')])
    expect(
      await world.apply([
        service('db.service', 'v1'),
        service('edge.service', 'v1', ['Global=true', 'Conflicts=db.service']),
      ]),
    ).toBe('done')
  })

  it.each([
    ['a failed hook', [], job('v2', 'ExecStart=', 'ExecStart=/bin/false'), 'v2'],
    ['a hook that has succeeded', [], job('v2'), 'never-ready'],
    ['a hook that remains active', ['RemainAfterExit=yes'], job('v2', 'RemainAfterExit=yes'), 'never-ready'],
  ])('gives %s its old text in a rollback, and does not run it', async (_, lines, hook, version) => {
    await using world = await createWorld()
    const site = (version: string) => web(version, ['StartAfter=migrate.service'], 1)
    await world.apply([job('v1', ...lines), site('v1')])
    expect(await world.apply([hook, site(version)])).toBe('rolled-back')
    await world.clock.advance(5000)
    expect([world.startsOf('migrate.service'), world.startsOf('web@1.service')]).toEqual([2, 1])
    expect(world.machines.map(({ systemd }) => systemd.textOf('migrate.service')).join()).toContain('program v1')
    expect(await world.readyCount('migrate.service')).toBe(1)
  })
})

describe('an application that is done', () => {
  it('causes no write', async () => {
    await using world = await createWorld()
    await world.apply([web('v1', ['Recover=move'])])
    await world.clock.advance(10_000)
    const written = async () =>
      (await world.store.range(keyspace.prefix)).entries.filter(({ ttlSeconds }) => ttlSeconds === undefined)
    const before = await written()
    await world.clock.advance(60_000)
    expect(await written()).toEqual(before)
  })

  it.each([
    ['a destroyed instance', (world: World) => world.store.deletePrefix(keyspace.job('web@2.service'))],
    ['a damaged object', (world: World) => world.store.put(keyspace.jobObject('web@2.service'), '{')],
    ['a deleted target state', (world: World) => world.store.delete(keyspace.targetState('web@2.service'))],
    [
      'a replaced text',
      (world: World) =>
        world.client
          .putUnitText('other.service', { text: '[Service]\nExecStart=/bin/program other' })
          .then(async () => {
            const hash = (await world.registry.readView()).units.get('other.service')?.hash ?? ''
            await world.registry.api.keys.jobObject('web@2.service').put({ name: 'web@2.service', hash })
          }),
    ],
  ])('puts back %s', async (_, damage) => {
    await using world = await createWorld()
    await world.apply([web('v1')])
    const hash = (await world.registry.readView()).units.get('web@2.service')?.hash
    await world.store.put(keyspace.steps('web@.service'), 'no JSON')
    await world.wait<unknown>(damage(world))
    await world.clock.advance(20_000)
    expect((await world.registry.readView()).units.get('web@2.service')).toMatchObject({
      hash,
      targetState: 'launched',
    })
    expect(world.running()).toEqual(three('v1'))
  })

  it('is destroyed with all its keys', async () => {
    await using world = await createWorld()
    await world.apply([service('db.service', 'v1'), web('v1', ['StartAfter=db.service'])])
    await world.change((application) => ({ ...application, state: 'destroying' }))
    expect(await world.outcome()).toBeUndefined()
    await world.clock.advance(2000)
    const { entries } = await world.store.range(keyspace.prefix)
    expect([world.running(), entries.filter(({ key }) => /\/(?:job|steps|apps)\/.*(?<!came-from)$/.test(key))]).toEqual(
      [[], []],
    )
  })

  it('is drained without a gap', async () => {
    await using world = await createWorld()
    await world.apply([web('v1', [], 1)])
    const [from = 0] = world.runsOn('web@1.service')
    await world.registry.api.setCordon(world.machine(from).id, { drain: true })
    const ready = watchReady(world, 'web@.service')
    await world.until(
      () => !world.runsOn('web@1.service').includes(from) && world.running().join() === 'web@1=v1',
      ready.each,
    )
    expect(ready.fewest()).toBe(1)
  })
})

describe('the leader', () => {
  it('goes on with other applications while the revision of one is missing', async () => {
    await using world = await createWorld()
    const revisions = [{ number: 1, sha256: '0'.repeat(64), atMs: 0, user: 'test', cause: { kind: 'apply' } as const }]
    await world.registry.api.keys.application('broken').put({ state: 'rolling', revisions, scale: {} })
    expect(await world.apply([web('v1')])).toBe('done')
    expect((await world.leader()).log).toContainEqual(
      expect.objectContaining({ level: 'error', fields: expect.objectContaining({ application: 'broken' }) }),
    )
  })

  it('restarts and then moves a unit outside applications that is never ready on its machine', async () => {
    await using world = await createWorld()
    const { text } = service('api.service', 'v1', ['Port=80', 'DrainSec=0', 'Recover=move'])
    await world.wait(
      world.client.putUnitText('api.service', {
        text: text.replace('AutoRollback=yes\n', ''),
        targetState: 'launched',
      }),
    )
    await world.until(() => world.readyCount('api.service'))
    const [first = 0] = world.runsOn('api.service')
    world.machine(first).failCheck('api.service', 'refused')
    await world.until(
      async () => !world.runsOn('api.service').includes(first) && (await world.readyCount('api.service')) === 1,
    )
    expect(world.startsOf('api.service')).toBe(3)
  })

  it('runs a unit that systemd has given up on another machine', async () => {
    await using world = await createWorld()
    await world.apply([service('api.service', 'v1', ['Recover=move'], [])])
    const [first = 0] = world.runsOn('api.service')
    world.machine(first).systemd.crash('api.service')
    await world.until(() => world.runsOn('api.service').length === 1)
    expect([world.runsOn('api.service').includes(first), world.startsOf('api.service')]).toEqual([false, 2])
  })
})

it('a step is in the store before its instance gets the new text', async () => {
  await using world = await createWorld({ machines: 1 })
  await world.apply([service('a.service', 'v1')])
  const { revision } = await world.store.range(keyspace.prefix)
  await world.apply([service('a.service', 'v2')])
  const [step, text] = [keyspace.steps('a.service'), keyspace.jobObject('a.service')]
  const written: string[] = []
  for await (const events of world.store.watch(keyspace.prefix, revision, new AbortController().signal)) {
    written.push(...events.map(({ key }) => key))
    if (written.includes(text)) break
  }
  expect(written.slice(0, written.indexOf(text))).toContain(step)
})

it('ReadyTimeoutSec= begins again after an outage of the store', async () => {
  await using world = await createWorld({ machines: 1, config: { agentTtlSeconds: 30 } })
  await world.commit([web('never-ready', [], 1)])
  await world.clock.advance(40_000)
  world.cut(0)
  await world.clock.advance(15_000)
  world.heal(0)
  await world.clock.advance(20_000)
  expect((await world.application())?.state).toBe('rolling')
})
