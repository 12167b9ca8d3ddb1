/** Data keeps its machine and has one writer, whatever its units are called. Printed commands are typed. */
import { describe, expect, it } from 'vitest'
import { service } from './running-world.ts'
import { advance, first, fleetctlIn, loseMachine, second, unitsIn, type World, worldWith } from './world.ts'

const withData = (directory: string, ...fleet: string[]) =>
  service(`StateDirectory=${directory}`, '[X-Fleet]', 'MinReadySec=0', ...fleet)
const box = (...lines: string[]) => ['[Container]', 'Image=docker.io/library/busybox:1', ...lines, ''].join('\n')

async function run(world: World, line: string, expectedExit = 0): Promise<string> {
  const { exit, stdout, stderr } = await fleetctlIn(world, line.split(' '), { answer: 'y' })
  expect(exit, `${line}: ${stdout}${stderr}`).toBe(expectedExit)
  return stdout + stderr
}

/** A world in which this command has put its units on m2, although the scheduler prefers m1. */
async function onSecond(files: Readonly<Record<string, string>>, line: string): Promise<World> {
  const world = await worldWith(files)
  await run(world, 'cordon m1 m3')
  await run(world, line)
  await run(world, 'uncordon m1 m3')
  return world
}

function rename({ files }: World, from: string, to: string): void {
  files.set(to, files.get(from) ?? '')
  files.delete(from)
}

const typeMoves = async (world: World, printed: string): Promise<void> => {
  for (const [, line = ''] of printed.matchAll(/fleetctl (move .*?--leave-data)/g)) await run(world, line)
}

/** Lets a unit stop slowly on m2, and checks that its successor starts only afterwards. */
async function expectHandover(world: World, line: string, from: string, to: string): Promise<void> {
  const { systemd } = world.cluster.machine(1)
  systemd.slowStop(from)
  await run(world, line)
  await advance(world, 5000)
  expect([systemd.runtimeOf(from)?.activeState, world.cluster.runsOn(to)]).toEqual(['deactivating', []])
  systemd.finishStop(from)
  await advance(world, 5000)
  expect(world.cluster.runsOn(to)).toEqual([1])
}

describe('a renamed unit', () => {
  it('follows its predecessor on its data, and a rollback finds the data after a move', async () => {
    const world = await onSecond({ 'shop/db.service': withData('shop') }, 'apply shop/')
    rename(world, 'shop/db.service', 'shop/pg.service')
    expect(await run(world, 'diff --name shop shop/', 1)).toMatch(
      /sticky on m2.*\n +uses the data of db.service, which stops first/,
    )
    await expectHandover(world, 'apply --name shop --prune --no-block shop/', 'db.service', 'pg.service')
    await run(world, 'move pg m3 --leave-data')
    await run(world, 'rollback --force shop/')
    expect(['db.service', 'pg.service'].map(world.cluster.runsOn)).toEqual([[2], []])
  })

  it('that is started by hand waits at the home until the old one is destroyed and has stopped', async () => {
    const text = withData('shop', 'Sticky=yes')
    const world = await onSecond({ 'db.service': text, 'a.service': text }, 'start db')
    await run(world, 'start --no-block a')
    await advance(world, 3000)
    const why = await run(world, 'why a')
    expect(why).toContain('waits until db.service has stopped: both use state:shop')
    await expectHandover(world, `${/fleetctl (destroy [\w.]+)/.exec(why)?.[1]} --no-block`, 'db.service', 'a.service')
  })

  it('that a socket starts follows its predecessor too', async () => {
    const files = { 'shop/db.service': withData('shop'), 'shop/db.socket': '[Socket]\nListenStream=5432\n' }
    const world = await onSecond(files, 'apply shop/')
    await run(world, 'start db.service')
    for (const type of ['service', 'socket']) rename(world, `shop/db.${type}`, `shop/pg.${type}`)
    await expectHandover(world, 'apply --name shop --prune --no-block shop/', 'db.service', 'pg.socket')
  })

  it('in another application is refused while the old one runs, and finds the data afterwards', async () => {
    const world = await onSecond(
      { 'shop/db.service': withData('shop'), 'b/pg.service': withData('shop') },
      'apply shop/',
    )
    expect(await run(world, 'apply b/', 1)).toContain('pg.service names state:shop, which db.service uses on m2')
    await run(world, 'destroy shop/')
    await run(world, 'apply b/')
    expect(world.cluster.runsOn('pg.service')).toEqual([1])
  })

  it('is refused with the way out if the home is lost', async () => {
    const world = await onSecond({ 'shop/db.service': withData('shop') }, 'apply shop/')
    await loseMachine(world, second)
    rename(world, 'shop/db.service', 'shop/pg.service')
    const refusal = await run(world, 'apply --name shop --prune shop/', 1)
    expect(refusal).toContain('its data is on m2, which is lost')
    expect(refusal).toMatch(/unless it was revoked.*then repeat your command \(apply --restore/s)
    await typeMoves(world, refusal)
    await run(world, 'apply --name shop --prune shop/')
    expect(world.cluster.runsOn('pg.service')).toEqual([0])
  })
})

it('a unit that is split off starts when the old one has given its data up', async () => {
  const world = await onSecond({ 'n/db.container': box('Volume=a:/a', 'Volume=b:/b') }, 'apply n/')
  world.files.set('n/db.container', box('Volume=a:/a')).set('n/cache.container', box('Volume=b:/b'))
  await expectHandover(world, 'apply --no-block n/', 'db.service', 'cache.service')
})

it('the plan says that a unit leaves its data, which a later unit then finds', async () => {
  const world = await onSecond({ 'shop/db.service': withData('old'), 'b/pg.service': withData('old') }, 'apply shop/')
  world.files.set('shop/db.service', withData('new'))
  expect(await run(world, 'apply shop/')).toContain('no longer uses state:old, which stays on m2')
  await run(world, 'move db m3 --leave-data')
  await run(world, 'apply b/')
  expect(['db.service', 'pg.service'].map(world.cluster.runsOn)).toEqual([[2], [1]])
})

it('the plan says that a unit leaves its last data', async () => {
  const world = await onSecond({ 'n/db.container': box('Volume=/srv/a:/a') }, 'apply n/')
  world.files.set('n/db.container', box('Volume=/srv/a:/a:ro'))
  expect(await run(world, 'apply --no-block n/')).toContain('no longer uses path:/srv/a, which stays on m2')
})

it('units of one application share their data on one machine, and one move takes them off a forgotten one', async () => {
  const world = await worldWith({ 'shop/web.service': withData('shop'), 'shop/worker.service': withData('shop') })
  await run(world, 'apply shop/')
  expect(['web.service', 'worker.service'].map(world.cluster.runsOn)).toEqual([[0], [0]])
  await loseMachine(world, first)
  const text = await run(world, 'machine forget --yes m1')
  expect(text.match(/fleetctl move/g)).toHaveLength(1)
  await typeMoves(world, text)
  await advance(world)
  expect(['web.service', 'worker.service'].map(world.cluster.runsOn)).toEqual([[1], [1]])
})

describe('a directory inside the data of another unit', () => {
  it.each([
    ['shop', 'shop/sub'],
    ['shop/sub', 'shop'],
  ])('is the same data for another application: %s, then %s', async (old, next) => {
    const world = await onSecond({ 'shop/db.service': withData(old), 'b/pg.service': withData(next) }, 'apply shop/')
    const refusal = await run(world, 'apply b/', 1)
    expect(refusal).toContain(`pg.service names state:${next}, which db.service uses on m2`)
    world.files.set('b/pg.service', withData(next, /MachineOf=[\w.]+/.exec(refusal)?.[0] ?? ''))
    await run(world, 'apply b/')
    expect(['db.service', 'pg.service'].map(world.cluster.runsOn)).toEqual([[1], [1]])
  })

  it('is shared within an application', async () => {
    const world = await worldWith({ 'shop/web.service': withData('shop'), 'shop/up.service': withData('shop/up') })
    await run(world, 'apply shop/')
    expect(['web.service', 'up.service'].map(world.cluster.runsOn)).toEqual([[0], [0]])
  })

  it('is split off when the old unit has given it up', async () => {
    const world = await onSecond({ 'n/db.container': box('Volume=/srv/n:/n') }, 'apply n/')
    world.files.set('n/db.container', box('Volume=/srv/n/a:/a')).set('n/cache.container', box('Volume=/srv/n/b:/b'))
    await expectHandover(world, 'apply --no-block n/', 'db.service', 'cache.service')
  })

  it('moves with the unit that has taken over the directory around it', async () => {
    const world = await onSecond({ 'a/db.service': withData('shop/sub'), 'b/pg.service': withData('shop') }, 'apply a/')
    for (const line of ['destroy a/', 'apply b/', 'move pg m3 --leave-data', 'destroy b/', 'apply a/'])
      await run(world, line)
    expect(world.cluster.runsOn('db.service')).toEqual([2])
  })
})

it('a timer is stopped while another unit runs on the data of its service', async () => {
  const world = await worldWith({
    'job.service': withData('shop', 'Sticky=yes'),
    'job.timer': '[Timer]\nOnCalendar=yearly\n[X-Fleet]\nMachineOf=job.service\n',
    'db.service': withData('shop', 'Sticky=yes'),
  })
  for (const line of ['load job.service', 'start job.timer', 'start db']) await run(world, line)
  await advance(world, 3000)
  expect(['job.timer', 'db.service'].map(world.cluster.runsOn)).toEqual([[], [0]])
  expect(await run(world, 'why job.timer')).toContain('waits until db.service has stopped: both use state:shop')
  await run(world, 'stop db')
  await advance(world, 3000)
  expect(world.cluster.runsOn('job.timer')).toEqual([0])
})

it.each(['shop', 'shop/sub'])(
  'two units that are started at once on shop and %s do not get a copy each',
  async (other) => {
    const world = await worldWith({
      'a.service': withData('shop', 'Sticky=yes'),
      'b.service': withData(other, 'Sticky=yes'),
    })
    await run(world, 'start --no-block a b')
    await advance(world, 3000)
    expect((await world.cluster.client.listHomes()).homes.map(({ machineId }) => machineId)).toEqual([first, first])
    expect(['a.service', 'b.service'].flatMap(world.cluster.runsOn)).toEqual([0])
  },
)

it('instances cannot be scaled onto one directory, unless Conflicts= gives each a machine', async () => {
  const world = await worldWith({ 'shop/q@.service': withData('q', 'Replicas=1') })
  await run(world, 'apply shop/')
  const refusal = await run(world, 'scale q@ 3', 1)
  expect(refusal).toMatch(/q@1.service and q@2.service would both use state:q.*q-%i/s)
  const text = withData('q', 'Replicas=3', /Conflicts=\S+/.exec(refusal)?.[0] ?? '')
  world.files.set('shop/q@.service', text)
  await run(world, 'apply shop/')
  await run(world, 'scale q@ 2')
  const before = [1, 2].map((at) => world.cluster.runsOn(`q@${at}.service`))
  world.files.delete('shop/q@.service')
  world.files.set('shop/r@.service', withData('q', 'Replicas=2', 'Conflicts=r@*.service'))
  await run(world, 'apply --name shop --prune shop/')
  expect([1, 2].map((at) => world.cluster.runsOn(`r@${at}.service`))).toEqual(before)
})

it('containers that have their data on different machines stay there when nothing keeps them apart any more', async () => {
  const apart = box('Volume=b:/b', '[X-Fleet]', 'Conflicts=a.service')
  const world = await worldWith({ 'n/a.container': box('Volume=a:/a'), 'n/b.container': apart })
  await run(world, 'apply n/')
  world.files.set('n/b.container', box('Volume=b:/b'))
  expect(await run(world, 'apply n/')).toContain('b.service already has its data on a machine')
  expect(['a.service', 'b.service'].map(world.cluster.runsOn)).toEqual([[0], [1]])
})

describe('a container whose path is missing', () => {
  const media = box('Volume=/srv/media:/media')

  async function lackingOn(indexes: readonly number[], text = media): Promise<World> {
    const world = await worldWith({ 'med/med.container': text })
    const lacking = indexes.map((at) => world.cluster.machine(at).systemd)
    for (const systemd of lacking) systemd.slowStart('med.service')
    world.meanwhile = () => {
      for (const systemd of lacking.filter((each) => each.upNames().includes('med.service'))) {
        systemd.say('med.service', 'Error: statfs /srv/media: no such file or directory')
        systemd.crash('med.service', { kind: 'exited', status: 125 })
      }
    }
    return world
  }

  it.each([media, media.replace(':/media', ':/media:ro')])('goes on to the machine that has it (%#)', async (text) => {
    const world = await lackingOn([0, 1], text)
    await run(world, 'apply med/')
    for (const unit of await unitsIn(world)) expect(world.cluster.runsOn(unit)).toEqual([2])
  })

  it.each(['apply med/', 'destroy med/'])('gets no home from its failed start: %s', async (next) => {
    const world = await lackingOn([0], `${media}[X-Fleet]\nMachineID=${first}\n`)
    expect(await run(world, 'apply med/', 1)).toContain('statfs /srv/media')
    world.files.set('med/med.container', `${media}[X-Fleet]\nMachineID=${second}\n`)
    await run(world, next)
    await run(world, 'apply med/')
    expect(world.cluster.runsOn('med.service')).toEqual([1])
  })

  it('is told to install podman on a machine without it, and gets no home there', async () => {
    const world = await worldWith({ 'med/med.container': `${media}[X-Fleet]\nMachineID=${first}\n` })
    const { systemd } = world.cluster.machine(0)
    systemd.slowStart('med.service')
    world.meanwhile = () =>
      systemd.upNames().includes('med.service') && systemd.crash('med.service', { kind: 'exited', status: 203 })
    expect(await run(world, 'apply med/', 1)).toContain('apt install podman')
    world.files.set('med/med.container', `${media}[X-Fleet]\nMachineID=${second}\n`)
    await run(world, 'apply med/')
    expect(world.cluster.runsOn('med.service')).toEqual([1])
  })

  it('keeps the home at which it has run', async () => {
    const world = await lackingOn([])
    await run(world, 'apply med/')
    const { systemd } = world.cluster.machine(0)
    systemd.say('med.service', 'Error: statfs /srv/media: no such file or directory')
    systemd.crash('med.service', { kind: 'exited', status: 125 })
    await advance(world)
    world.files.set('med/med.container', `${media}[X-Fleet]\nMachineID=${second}\n`)
    expect(await run(world, 'apply med/', 1)).toMatch(/fleetctl move \S+ m2 --leave-data\n/)
  })
})
