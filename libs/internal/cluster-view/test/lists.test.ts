import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import type { UnitsQuery } from '../src/views/units.ts'
import { openTestSession } from './support.ts'

const service = (fleet = '') => `[Service]\nExecStart=/bin/true\n[X-Fleet]\n${fleet}\n`
const machines = ['a', 'b', 'b'].map((zone, index) => ({ hostName: `m${index + 1}`, metadata: { zone } }))
type Test = Awaited<ReturnType<typeof openTestSession>>

const readUnits = (test: Test, query: UnitsQuery, window = {}) =>
  test.read('units', { ...query, window: { start: 0, end: 50, isHeld: false, ...window } })
const keysOf = ({ list }: Awaited<ReturnType<typeof readUnits>>) =>
  list.rows.map(({ key }) => key.replace('.service', ''))
const crash = ({ cluster }: Test, unit: string): void =>
  cluster.machine(cluster.runsOn(unit)[0] ?? -1).systemd.crash(unit)

it('runs the job of a timer only if it is selected alone', async () => {
  await using test = await openTestSession({ machines: machines.slice(0, 1) })
  const { cluster } = test
  await cluster.wait(cluster.client.putUnit('wipe.service', { text: service(), targetState: 'loaded' }))
  await test.start('wipe.timer', '[Timer]\nOnCalendar=yearly\n')
  await cluster.settle()
  const toRun = async (...names: string[]) => (await test.read('unitSelection', { names })).toRun
  expect(await toRun('wipe.service', 'wipe.timer')).toEqual(['wipe.timer'])
  expect(await toRun('wipe.service')).toEqual(['wipe.service'])
})

describe('on a cluster with templates, a global unit and a failure', () => {
  let test: Test
  beforeAll(async () => {
    test = await openTestSession({ machines })
    const { cluster } = test
    for (const name of ['web@.service', 'unused@.service'])
      await cluster.wait(cluster.client.putUnit(name, { text: service(), targetState: 'inactive' }))
    await test.start('web@1.service', service('MachineMetadata=zone=a'))
    for (const instance of [10, 2]) await test.start(`web@${instance}.service`, service('MachineMetadata=zone=b'))
    await test.start('agent.service', service('Global=true'))
    await test.start('gpu.service', service('MachineMetadata=gpu=yes'))
    await cluster.settle()
    crash(test, 'web@2.service')
    await cluster.settle()
  })
  afterAll(() => test[Symbol.asyncDispose]())

  it('shows a global unit as one running row, and folds instances under their worst state', async () => {
    const { list, headline } = await readUnits(test, {})
    expect(headline).toBe('2 of 5 units need attention')
    expect(list.rows.map(({ row }) => [row?.title, row?.note, row?.status.word, row?.share])).toEqual([
      ['agent', 'global', 'Running', undefined],
      ['gpu', undefined, 'Waiting', undefined],
      ['unused@', 'template', 'Inactive', undefined],
      ['web@', '3 instances', 'Failed', '1 of 3'],
    ])
    expect(list.rows[0]?.row?.machine).toEqual({ label: '3 machines' })
    expect(list.rows[3]?.row).toMatchObject({ worst: 'web@2.service', reason: expect.stringContaining('status 1') })
  })

  it.each<[UnitsQuery, string]>([
    [{ toggled: ['web@.service'] }, 'agent gpu unused@ web@ web@1 web@2 web@10'],
    [{ q: 'web@* state:failed zone=b' }, 'web@ web@2'],
    [{ q: 'machine:m1' }, 'agent web@ web@1'],
    [{ q: 'web', toggled: ['web@.service'] }, 'web@'],
    [{ q: 'app:shop' }, ''],
    [{ q: '-state:template', sort: 'state' }, 'web@ web@2 web@1 web@10 gpu agent'],
    [{ sort: '-name' }, 'web@ unused@ gpu agent'],
    [{ q: 'gpu', sort: '__proto__' }, 'gpu'],
  ])('lists %j as `%s`', async (query, keys) => expect(keysOf(await readUnits(test, query)).join(' ')).toBe(keys))

  it('sends only the rows in sight', async () => {
    const page = await readUnits(test, { q: 'web' }, { start: 1, end: 3 })
    expect([page.list.total, page.list.start, ...keysOf(page)]).toEqual([4, 1, 'web@1', 'web@2'])
  })

  it('selects by name, and says how many of the selected units the filter hides', async () => {
    expect(await test.read('unitNames', { q: 'zone=b', group: 'web@.service' })).toEqual([
      'web@2.service',
      'web@10.service',
    ])
    const names = ['web@2.service', 'gpu.service', 'gone.service']
    expect(await test.read('unitSelection', { q: 'web', names })).toEqual({
      units: ['web@2.service', 'gpu.service'],
      toRun: ['web@2.service', 'gpu.service'],
      text: '2 units selected, 1 hidden by the filter',
      all: 'mixed',
      groups: [{ name: 'web@.service', state: 'mixed' }],
    })
  })

  it.each([
    ['web@1', ['web@1', 'web@10', 'Log of web@1', 'Restart web@1', 'Stop web@1']],
    ['m2', ['m2', 'Drain m2', 'Cordon m2']],
    ['dra m', ['Drain m1', 'Drain m2', 'Drain m3']],
    ['web start', ['Start web@2']],
    ['gpu.service', ['gpu', 'Log of gpu', 'Start gpu', 'Restart gpu', 'Stop gpu']],
    ['uncordon', []],
  ])('finds for `%s` %j', async (text, titles) => {
    expect((await test.read('search', text)).map(({ title }) => title)).toEqual(titles)
  })
})

it('keeps every row in its place while the order is held, with current data', async () => {
  await using test = await openTestSession({ machines: 1 })
  const { cluster } = test
  for (const name of ['b', 'c', 'd']) await test.start(`${name}.service`)
  await cluster.settle()
  const query = { sort: 'state' }
  expect(keysOf(await readUnits(test, query))).toEqual(['b', 'c', 'd'])

  crash(test, 'd.service')
  await cluster.wait(cluster.client.deleteUnit('b.service'))
  await test.start('a.service')
  await cluster.settle()
  const held = await readUnits(test, query, { isHeld: true })
  expect(keysOf(held)).toEqual(['b', 'c', 'd', 'a'])
  expect(held.list.rows.map(({ row }) => row?.status.word)).toEqual([undefined, 'Running', 'Failed', 'Running'])
  expect(held.list.isOutdated).toBe(true)
  expect(keysOf(await readUnits(test, query, { isHeld: true, start: 2 }))).toEqual(['d', 'a'])
  expect(keysOf(await readUnits(test, query))).toEqual(['d', 'a', 'c'])
})

it('has one word for each unit that systemd calls inactive, and only a service that has ended needs attention', async () => {
  await using test = await openTestSession({ machines: 1 })
  const { client, machine, settle, wait } = test.cluster
  await test.start('once.service', '[Service]\nType=oneshot\nExecStart=/bin/true\n')
  await wait(client.putUnit('job.service', { text: service(), targetState: 'loaded' }))
  for (const name of ['poll', 'web']) await test.start(`${name}.service`)
  for (const name of ['job', 'poll']) await test.start(`${name}.timer`, '[Timer]\nOnCalendar=daily\n')
  await settle(3000)
  const services = ['job', 'once', 'poll', 'web'].map((name) => `${name}.service`)
  for (const name of services.slice(1)) machine(0).systemd.finish(name)
  await settle(3000)
  for (const name of services) expect(await wait(client.getState(name))).toMatchObject({ activeState: 'inactive' })

  const { list, headline } = await readUnits(test, {})
  const words = new Map(list.rows.map(({ key, row }) => [key, row?.status.word]))
  expect(services.map((name) => words.get(name))).toEqual(['Loaded', 'Finished', 'Finished', 'Stopped'])
  expect(headline).toBe('1 of 6 units needs attention')
  for (const name of services)
    expect(await test.read('unit', { name }, 0)).toMatchObject({ status: { word: words.get(name) } })
  expect((await test.read('overview', { limit: 5 }, 0)).rows.map(({ subject }) => subject)).toEqual(['web'])
})

it('shows commands that are quoted, name the right unit and do not start it, and stores no escaped label', async () => {
  await using test = await openTestSession({ machines: 1 })
  const { client, machine, wait } = test.cluster
  await wait(client.putUnit('web.service', { text: service(), targetState: 'loaded' }))
  const name = 'x; reboot #'
  expect((await test.read('application', { name })).commands.overview).toBe("fleetctl status 'x; reboot #/'")
  expect((await test.read('editor', { name: 'web', isNew: false }, 0)).command).toBe(
    'fleetctl load --replace ./web.service',
  )
  expect((await test.read('unit', { name: 'a.timer.service' }, 0)).command).toBe('fleetctl why a.timer.service')
  const labels = ['zone=a<U+202E>']
  expect(await wait(test.session.act({ kind: 'label', machine: machine(0).id, labels }))).toMatchObject({
    kind: 'refused',
  })
})

it('the editor opens on a name that no unit has', async () => {
  await using test = await openTestSession({ machines: 1 })
  await test.start('hello.service')
  expect(await test.read('editor', { isNew: true })).toMatchObject({ name: 'hello-2.service', maySave: true })
})
