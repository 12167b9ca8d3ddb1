/** A unit with AtMostOne=true never runs twice, and runs again as soon as that is safe. */
import { seededRandom } from '@cluster/prelude'
import { machineIdAt, sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { sampleSeeds } from '@cluster/testing/support/sample-size'
import { describe, expect, it } from 'vitest'
import { createKeyspace, createRegistry } from '../src/index.ts'

const db = 'db.service'
const only = sleepServiceText('AtMostOne=true')
const withLongStopTimeout = only.replace('[Service]', '[Service]\nTimeoutStopSec=30')

/** A cluster whose first machine runs the unit. No machine can stop it without a kill. */
async function running(text = only, size = 3, config = {}): Promise<TestCluster> {
  const cluster = await startCluster({ size, config: { ...config, brake: 'off' } })
  await cluster.put(db, text)
  await cluster.clock.advance(10_000)
  expect(cluster.runsOn(db)).toEqual([0])
  for (const { systemd } of cluster.machines) systemd.slowStop(db)
  return cluster
}

/** Lets time pass, and gives the places of the unit one after the other: `0`, `` (nowhere), `0,1` (twice). */
async function places(cluster: TestCluster, forMs: number): Promise<readonly string[]> {
  const seen = [cluster.runsOn(db).join()]
  for (let ms = 0; ms < forMs; ms += 100) {
    await cluster.clock.advance(100)
    if (seen.at(-1) !== cluster.runsOn(db).join()) seen.push(cluster.runsOn(db).join())
  }
  return seen
}

it('without it, the unit of a machine that is cut off runs twice', async () => {
  await using cluster = await running(sleepServiceText())
  cluster.machine(0).kv.setUnavailable(true)
  expect(await places(cluster, 10_000)).toEqual(['0', '0,1'])
})

it.each<[string, (cluster: TestCluster) => unknown]>([
  ['is cut off', (cluster) => cluster.machine(0).kv.setUnavailable(true)],
  ['loses its fleetd', (cluster) => cluster.machine(0).kill()],
  ['stops its fleetd', (cluster) => cluster.machine(0).stop()],
  [
    'is cut off, and somebody deletes its key',
    async (cluster) => {
      cluster.machine(0).kv.setUnavailable(true)
      await cluster.store.delete(createKeyspace().machine(machineIdAt(0)))
    },
  ],
])('a machine that %s ends the unit before another one starts it', async (_what, fault) => {
  await using cluster = await running()
  await fault(cluster)
  expect(await places(cluster, 10_000)).toEqual(['0', '', '1'])
})

it('the unit gets its TimeoutStopSec=, and why says what the next machine waits for', async () => {
  await using cluster = await running(withLongStopTimeout)
  cluster.machine(0).kv.setUnavailable(true)
  expect(await places(cluster, 30_000)).toEqual(['0'])
  const { text } = await cluster.ask('GET', `/fleet/v1/units/${db}/why`, undefined, cluster.machine(1))
  expect(text).toContain(`waits until the claim of machine ${machineIdAt(0)} has ended`)
  expect(text).toContain('kills it 30 s later')
  expect(await places(cluster, 10_000)).toEqual(['0', '', '1'])
})

it('a destroy and a new start wait for the old instance', async () => {
  await using cluster = await running()
  await cluster.ask('PUT', `/fleet/v1/cordons/${machineIdAt(0)}`, {})
  await cluster.ask('DELETE', `/fleet/v1/units/${db}`)
  await cluster.put(db, only)
  cluster.machine(0).kv.setUnavailable(true)
  expect(await places(cluster, 10_000)).toEqual(['0', '', '1'])
})

it('a drain waits for a slow stop without a kill, and then for nothing else', async () => {
  await using cluster = await running()
  await cluster.ask('PUT', `/fleet/v1/cordons/${machineIdAt(0)}`, { drain: true })
  expect(await places(cluster, 30_000)).toEqual(['0'])
  cluster.machine(0).systemd.finishStop(db)
  expect(await places(cluster, 100)).toEqual(['', '1'])
})

it('a restart of fleetd and a short outage of the store leave it alone', async () => {
  await using cluster = await running()
  const machine = cluster.machine(0)
  const before = machine.systemd.runtimeOf(db)
  await machine.kill()
  await cluster.clock.advance(2000)
  await machine.start()
  await cluster.clock.advance(10_000)
  cluster.store.freeze()
  await cluster.clock.advance(2000)
  cluster.store.thaw()
  await cluster.clock.advance(20_000)
  expect(machine.systemd.runtimeOf(db)).toEqual(before)
})

it('a planned restart of fleetd may take as long as the cluster waits for the machine', async () => {
  await using cluster = await running()
  const machine = cluster.machine(0)
  const before = machine.systemd.runtimeOf(db)
  await machine.stopForRestart()
  await cluster.clock.advance(18_000)
  await machine.start()
  await cluster.clock.advance(60_000)
  expect(machine.systemd.runtimeOf(db)).toEqual(before)
})

describe('a planned restart of the machine that serves the store', () => {
  /** The unit runs on the first machine. The second has stopped its fleetd. */
  async function restartMember(): Promise<TestCluster> {
    const cluster = await running(only, 3, { servesStore: true })
    await cluster.machine(1).stopForRestart()
    return cluster
  }

  it('leaves the unit of another machine alone', async () => {
    await using cluster = await restartMember()
    const before = cluster.machine(0).systemd.runtimeOf(db)
    cluster.store.freeze()
    await cluster.clock.advance(15_000)
    cluster.store.thaw()
    await cluster.machine(1).start()
    await cluster.clock.advance(60_000)
    expect(cluster.machine(0).systemd.runtimeOf(db)).toEqual(before)
  })

  it.each([0, 5000, 14_000, 17_000, 25_000])('causes no overlap if that machine dies %i ms later', async (delayMs) => {
    await using cluster = await restartMember()
    await cluster.clock.advance(delayMs)
    await cluster.machine(0).kill()
    expect(await places(cluster, 30_000)).toEqual(['0', '', '2'])
  })
})

it('a fleetd that does not return from a planned restart loses the unit without an overlap', async () => {
  await using cluster = await running()
  await cluster.machine(0).stopForRestart()
  expect(await places(cluster, 40_000)).toEqual(['0', '', expect.stringMatching(/^[12]$/)])
})

it('a restarted fleetd that cannot shorten the deadline does not shorten the claim', async () => {
  await using cluster = await running()
  const machine = cluster.machine(0)
  await machine.stopForRestart()
  const { open } = machine.systemd
  const setFencingDeadline = () => Promise.reject(new Error('no space left'))
  Object.assign(machine.systemd, { open: () => ({ ...open(), setFencingDeadline }) })
  await machine.start()
  await cluster.clock.advance(2000)
  await machine.kill()
  expect(await places(cluster, 40_000)).toEqual(['0', '', expect.stringMatching(/^[12]$/)])
})

it('the brake holds the other units of machines that are lost together, but not a fenced one', async () => {
  await using cluster = await startCluster({ size: 4 })
  await cluster.put(db, only)
  const plain = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10].map((number) => `plain${number}.service`)
  for (const name of plain) await cluster.put(name, sleepServiceText())
  await cluster.clock.advance(10_000)
  const [home = 0] = cluster.runsOn(db)
  const lost = [home, (home + 1) % 4]
  const before = plain.map(cluster.runsOn)
  for (const at of lost) cluster.machine(at).kv.setUnavailable(true)
  await cluster.clock.advance(40_000)
  expect(cluster.runsOn(db).map((at) => lost.includes(at))).toEqual([false])
  expect(plain.map(cluster.runsOn)).toEqual(before)
})

it('a long outage stops it and what is bound to it; both come back, and other units never notice', async () => {
  await using cluster = await running(only, 1)
  const { systemd } = cluster.machine(0)
  await cluster.put('app.service', `[Unit]\nBindsTo=${db}\nAfter=${db}\n${sleepServiceText()}`)
  await cluster.put('web.service', sleepServiceText())
  await cluster.put('done.service', '[Service]\nType=oneshot\nExecStart=/bin/true\n[X-Fleet]\nAtMostOne=true')
  await cluster.clock.advance(1000)
  cluster.store.freeze()
  await cluster.clock.advance(20_000)
  systemd.activate(db)
  expect(systemd.upNames()).toEqual(['web.service'])
  cluster.store.thaw()
  await cluster.clock.advance(10_000)
  expect(systemd.upNames()).toEqual(['app.service', db, 'web.service'])
  expect(systemd.calls().filter((call) => call === 'start done.service')).toHaveLength(1)
})

it('a new text switches it on and off', async () => {
  await using cluster = await startCluster({ size: 1 })
  for (const text of [sleepServiceText(), only, sleepServiceText()]) {
    await cluster.put(db, text)
    await cluster.clock.advance(20_000)
    expect(cluster.runsOn(db)).toEqual([0])
    expect((await cluster.keys()).includes(`claims/${db}/${machineIdAt(0)}`)).toBe(text === only)
  }
})

it.each([['AtMostOne=ture'], ['AtMostOne=true', 'Global=true']])('%s %s is refused', async (...lines) => {
  await using cluster = await startCluster({ size: 1 })
  expect(await cluster.put(db, sleepServiceText(...lines))).toMatchObject({
    status: 400,
    text: expect.stringContaining('AtMostOne'),
  })
})

it.each([
  ['two machines', 'b'],
  ['two machines with one ID', 'a'],
])('%s that claim at once do not both win', async (_who, second) => {
  await using cluster = await startCluster({ size: 0 })
  const { claims } = createRegistry(cluster.store, createKeyspace())
  const { signal } = new AbortController()
  const outcomes = await Promise.all(
    ['a', second].map((machine, boot) => claims.take({ unit: db, machine, bootId: `${boot}`, token: 't' }, 9, signal)),
  )
  expect(outcomes.map(({ kind }) => kind)).toContain('taken')
})

it.each(sampleSeeds(50))('random faults never make two, and leave one (seed %i)', async (seed) => {
  await using cluster = await running()
  const random = seededRandom(seed)
  const below = (limit: number): number => Math.floor(random.next() * limit)
  const { store } = cluster
  const pass = async (ms: number): Promise<void> => expect((await places(cluster, ms)).join(' ')).not.toContain(',')
  for (let round = 0; round < 12; round++) {
    const machine = cluster.machine(cluster.runsOn(db)[0] ?? below(3))
    const cordon = createKeyspace().cordon(machine.id)
    const faults: readonly (readonly [begin: () => unknown, end: () => unknown])[] = [
      [() => machine.kv.setUnavailable(true), () => machine.kv.setUnavailable(false)],
      [() => machine.kv.setSlow(below(1500)), () => machine.kv.setSlow(0)],
      [() => store.freeze(), () => store.thaw()],
      [machine.kill, machine.start],
      [machine.powerOff, machine.start],
      [() => store.put(cordon, '{"drain":true}'), () => store.delete(cordon)],
    ]
    const [begin, end] = faults[below(faults.length)] ?? []
    await begin?.()
    await pass(below(12_000))
    await end?.()
    await pass(below(4000))
  }
  for (const { systemd } of cluster.machines) systemd.finishStop(db)
  await pass(30_000)
  expect(cluster.runsOn(db)).toHaveLength(1)
})

it('without it, a unit that moves still starts only when its old machine reports that it has stopped', async () => {
  await using cluster = await running(sleepServiceText())
  await cluster.ask('PUT', `/fleet/v1/cordons/${machineIdAt(0)}`, { drain: true })
  expect(await places(cluster, 5000)).toEqual(['0'])
  cluster.machine(0).systemd.finishStop(db)
  expect(await places(cluster, 1000)).toEqual(['', '1'])
})

it('the claim is renewed each second, and expires two seconds after the unit is killed', async () => {
  await using cluster = await running()
  const ttlSeconds = async () => (await cluster.store.get(createKeyspace().claim(db, machineIdAt(0))))?.ttlSeconds
  for (let step = 0; step < 6; step++) {
    await cluster.clock.advance(450)
    expect(await ttlSeconds()).toBe(9)
  }
  await cluster.machine(0).kill()
  expect(await places(cluster, 7000)).toEqual(['0', ''])
  expect(await ttlSeconds()).toBe(2)
})
