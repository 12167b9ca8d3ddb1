/** The life of a sticky unit: it runs at its home or nowhere. */
import { machineIdAt, sleepServiceText, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { expect, it, onTestFinished } from 'vitest'

const sticky = sleepServiceText('Sticky=yes', 'MachineOf=volume.service')
const withData = (...fleet: string[]): string => sleepServiceText(...fleet).replace('\n', '\nStateDirectory=db\n')

async function start(size = 3): Promise<TestCluster> {
  const cluster = await startCluster({ size, config: { agentTtlSeconds: 10, engineIntervalMs: 4000 } })
  onTestFinished(() => cluster[Symbol.asyncDispose]())
  return cluster
}

/** A database on the first machine, which leads. It follows its volume, and its backup follows it. */
async function startDatabase(size?: number): Promise<TestCluster> {
  const cluster = await start(size)
  await cluster.put('volume.service', sleepServiceText())
  await cluster.put('db.service', sticky)
  await cluster.put('backup.service', sleepServiceText('MachineOf=db.service'))
  await cluster.clock.advance(2000)
  expect(places(cluster)).toEqual([[0], [0], [0]])
  return cluster
}

const places = ({ runsOn }: TestCluster) => ['volume.service', 'db.service', 'backup.service'].map(runsOn)
const nowhere = [[], [], []]
const move = ({ client }: TestCluster, unit: string, to?: number) =>
  client.requestStep(unit, { kind: 'move', leavesData: true, to: to === undefined ? undefined : machineIdAt(to) })

it('the home is stored before the target, and only for the sticky unit', async () => {
  const cluster = await startDatabase()
  const [home, target] = await Promise.all(
    ['homes/db.service', 'job/db.service/target'].map((key) => cluster.store.get(`/_coreos.com/fleet/${key}`)),
  )
  expect(home?.revision).toBeLessThan(target?.revision ?? 0)
  expect((await cluster.client.listHomes()).homes).toEqual([{ unit: 'db.service', machineId: machineIdAt(0) }])
})

it.each([
  ['a power cut', (cluster: TestCluster) => cluster.powerOff(0)],
  ['an orderly reboot', (cluster: TestCluster) => cluster.wait(cluster.machine(0).shutDown())],
])('it waits through %s of its home, also under the next leader', async (_, takeDown) => {
  const cluster = await startDatabase()
  await takeDown(cluster)
  await cluster.clock.advance(70_000)
  expect(places(cluster)).toEqual(nowhere)
  expect(await cluster.client.why('backup.service')).toMatchObject({ situation: 'waiting' })
  await cluster.powerOn(0)
  await cluster.clock.advance(3000)
  expect(places(cluster)).toEqual([[0], [0], [0]])
})

it('it keeps running on a drained machine', async () => {
  const cluster = await startDatabase()
  await cluster.client.cordon({ machineId: machineIdAt(0), drain: true })
  await cluster.clock.advance(20_000)
  expect(places(cluster)).toEqual([[0], [0], [0]])
})

it.each([
  ['stop', ({ client }: TestCluster, unit: string) => client.setTargetState(unit, 'loaded')],
  ['unload', ({ client }: TestCluster, unit: string) => client.setTargetState(unit, 'inactive')],
  ['destroy', ({ client }: TestCluster, unit: string) => client.deleteUnit(unit)],
])('it returns to its home after %s, although other machines have less load', async (_, end) => {
  const cluster = await startDatabase()
  for (const unit of ['backup.service', 'db.service', 'volume.service']) await end(cluster, unit)
  await cluster.put('other.service', sleepServiceText(`MachineID=${machineIdAt(0)}`))
  await cluster.clock.advance(3000)
  await cluster.put('volume.service', sleepServiceText())
  await cluster.clock.advance(100)
  await cluster.put('db.service', sticky)
  await cluster.put('backup.service', sleepServiceText('MachineOf=db.service'))
  await cluster.clock.advance(3000)
  expect(places(cluster)).toEqual([[0], [0], [0]])
})

it('it waits while its home is cordoned', async () => {
  const cluster = await startDatabase()
  await cluster.client.deleteUnit('db.service')
  await cluster.client.cordon({ machineId: machineIdAt(0), drain: false })
  await cluster.clock.advance(3000)
  await cluster.put('db.service', sticky)
  await cluster.clock.advance(3000)
  expect(cluster.runsOn('db.service')).toEqual([])
  await cluster.client.uncordon(machineIdAt(0))
  await cluster.clock.advance(3000)
  expect(places(cluster)).toEqual([[0], [0], [0]])
})

it('a release of the brake moves the other units, and an operator can move it while the brake holds', async () => {
  const cluster = await startDatabase(4)
  await cluster.put('other.service', sleepServiceText('Sticky=yes'))
  for (const number of [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12])
    await cluster.put(`web@${number}.service`, sleepServiceText())
  await cluster.clock.advance(2000)
  expect(cluster.runsOn('other.service')).toEqual([1])
  for (const index of [0, 1, 2]) await cluster.powerOff(index)
  await cluster.clock.advance(40_000)
  expect(await cluster.client.brake()).toMatchObject({ kind: 'held' })
  await move(cluster, 'other.service')
  await cluster.clock.advance(2000)
  expect(cluster.runsOn('other.service')).toEqual([3])
  await cluster.client.releaseBrake()
  await cluster.clock.advance(5000)
  expect(cluster.machine(3).systemd.upNames()).toHaveLength(13)
  expect(places(cluster)).toEqual(nowhere)
})

it('a running unit that becomes sticky gets the machine that it has, and Sticky=no releases it', async () => {
  const cluster = await start()
  await cluster.put('db.service', withData())
  await cluster.clock.advance(1000)
  await cluster.client.cordon({ machineId: machineIdAt(0), drain: true })
  await cluster.clock.advance(3000)
  await cluster.put('db.service', withData('Sticky=yes'))
  await cluster.clock.advance(1000)
  expect(await cluster.client.listHomes()).toEqual({
    homes: [{ unit: 'db.service', machineId: machineIdAt(1) }],
    dataLocations: [],
    dataCopies: [{ data: 'state:db', machineId: machineIdAt(1), unit: 'db.service' }],
  })
  await cluster.client.cordon({ machineId: machineIdAt(1), drain: true })
  await cluster.put('db.service', withData('Sticky=no'))
  await cluster.clock.advance(3000)
  expect([cluster.runsOn('db.service'), await cluster.client.listHomes()]).toEqual([
    [2],
    { homes: [], dataLocations: [] },
  ])
})

it('a unit with data that is destroyed and comes back sticky goes to the machine that has its data', async () => {
  const cluster = await start()
  await cluster.put('db.service', withData())
  await cluster.clock.advance(1000)
  await cluster.client.deleteUnit('db.service')
  await cluster.put('other.service', sleepServiceText())
  await cluster.clock.advance(3000)
  await cluster.put('db.service', withData('Sticky=yes'))
  await cluster.clock.advance(1000)
  expect([cluster.runsOn('other.service'), cluster.runsOn('db.service')]).toEqual([[0], [0]])
})

it('a move gives all sticky companions the new home, also one that is unloaded', async () => {
  const cluster = await startDatabase()
  await cluster.put('backup.service', sleepServiceText('MachineOf=db.service', 'Sticky=yes'))
  await cluster.clock.advance(1000)
  await cluster.client.setTargetState('backup.service', 'inactive')
  await expect(cluster.client.requestStep('volume.service', { kind: 'move' })).rejects.toThrow(
    /volume.service is sticky/,
  )
  await move(cluster, 'volume.service', 2)
  await cluster.clock.advance(15_000)
  expect(places(cluster)).toEqual([[2], [2], []])
  expect((await cluster.client.listHomes()).homes.map(({ machineId }) => machineId)).toEqual([2, 2].map(machineIdAt))
})

it('the home stays if a requested move is never carried out', async () => {
  const cluster = await start()
  const text = sleepServiceText('Sticky=yes', 'MaxUnavailable=1')
  for (const number of [1, 2]) await cluster.put(`db@${number}.service`, text)
  await cluster.clock.advance(8000)
  cluster.machine(1).systemd.crash('db@2.service', { kind: 'exited', status: 1 })
  await cluster.clock.advance(2000)
  await move(cluster, 'db@1.service', 2)
  await cluster.clock.advance(2000)
  expect((await cluster.client.listSteps()).requests).toHaveLength(1)
  await cluster.client.cordon({ machineId: machineIdAt(2), drain: false })
  await cluster.clock.advance(30_000)
  expect((await cluster.client.listSteps()).requests).toEqual([])
  expect([cluster.runsOn('db@1.service'), await cluster.value('homes/db@1.service')]).toEqual([[0], machineIdAt(0)])
})

it('the old home stops its instance when it returns after a move', async () => {
  const cluster = await startDatabase()
  cluster.cut(0)
  await cluster.clock.advance(40_000)
  await move(cluster, 'db.service', 2)
  cluster.heal(0)
  await cluster.clock.advance(20_000)
  expect(places(cluster)).toEqual([[2], [2], [2]])
})
