/** podman's Quadlet files as arguments of fleetctl: alone and as folders. */
import { expect, it } from 'vitest'
import { createWorld, fleetctlIn, unitsIn, type World, worldWith } from './world.ts'

const shop = {
  'shop/web.container':
    '[Container]\nImage=docker.io/library/nginx\nVolume=data.volume:/data\nEnvironmentFile=web.env\nVolume=./pages:/www\n',
  'shop/worker@.container': '[Container]\nImage=docker.io/library/busybox\nExec=work %i\n',
  'shop/data.volume': '[Volume]\n',
  'shop/web.env': 'A=1\n',
  'shop/pages/index.html': 'hello\n',
  'shop/README.md': 'no unit\n',
}

it('containers: a file alone, an instance of a template, and what is beside it', async () => {
  const world = await worldWith(shop)
  expect(await fleetctlIn(world, ['start', 'shop/web.container', 'shop/worker@1.container'])).toMatchObject({ exit: 0 })
  expect(await unitsIn(world)).toEqual(['data-volume.service', 'web-files.service', 'web.service', 'worker@1.service'])
  expect(await fleetctlIn(world, ['destroy', 'shop/web.container'])).toMatchObject({ exit: 0 })
  expect(await unitsIn(world)).toEqual(['data-volume.service', 'worker@1.service'])
})

it.each([
  [
    'shop/web.container',
    { 'shop/web.container': '[Container]\nImage=docker.io/library/nginx\nPublishPorts=80:80\n' },
    'shop/web.container:3: error: [Container] has no key PublishPorts=\n  write PublishPort=\n',
  ],
  ['shop/', { 'shop/data.volume': 'Volume\n' }, 'shop/data.volume:1: error: '],
  ['shop/web.container', { 'shop/web.env': undefined }, 'shop/web.container:4: error: web.env is not in the folder\n'],
  [
    'shop/',
    { 'shop/web.service': '[Service]\nExecStart=/bin/true\n' },
    'shop/web.service:1: error: a Quadlet file makes',
  ],
  ['nowhere.container', {}, 'nowhere.container:1: error: there is no such file\n'],
])('containers: with a mistake in %s nothing is sent, and its line is told', async (arg, changes, said) => {
  const world = await worldWith(shop)
  for (const [path, text] of Object.entries(changes)) {
    if (text === undefined) world.files.delete(path)
    else world.files.set(path, text)
  }
  const { exit, stderr } = await fleetctlIn(world, ['start', arg])
  expect(exit).toBe(1)
  expect(stderr).toContain(said)
  expect(world.api.requests.filter((request) => request.startsWith('PUT'))).toEqual([])
})

it('containers: start prints what the machine says about a file that changed on both sides', async () => {
  const world = await createWorld([{ timeMs: 1, message: 'warning: pages/index.html was changed on this machine' }])
  for (const [path, text] of Object.entries(shop)) world.files.set(path, text)
  expect(await fleetctlIn(world, ['start', 'shop/web.container'])).toMatchObject({
    exit: 0,
    stderr: 'web-files.service: warning: pages/index.html was changed on this machine\n',
  })
})

it('containers: a folder without its trailing slash gets a hint', async () => {
  const { exit, stderr } = await fleetctlIn(await worldWith(shop), ['start', 'shop'])
  expect([exit, stderr.split('\n')[1]]).toEqual([1, 'shop is a folder; for all of it: fleetctl start shop/'])
})

const image = '[Container]\nImage=docker.io/library/nginx\n'
const peerOf = async ({ cluster }: World, unit: string): Promise<string | undefined> =>
  (await cluster.client.getUnit(unit))?.options.find(({ name }) => name === 'MachineOf')?.value

it('containers: no command touches a unit of another folder', async () => {
  const world = await worldWith({ ...shop, 'blog/web.container': image })
  await fleetctlIn(world, ['start', 'shop/'])
  const before = await world.cluster.client.listUnits()
  for (const line of [
    'start blog/',
    'start --replace blog/',
    'destroy --yes blog/',
    'start --replace blog/web.container',
  ])
    expect(await fleetctlIn(world, line.split(' ')), line).toMatchObject({ exit: 1 })
  expect(await world.cluster.client.listUnits()).toEqual(before)
})

it('containers: a change of a volume is reported as having no effect', async () => {
  const world = await worldWith(shop)
  await fleetctlIn(world, ['start', 'shop/data.volume'])
  world.files.set('shop/data.volume', '[Volume]\nLabel=a=b\n')
  const { stderr } = await fleetctlIn(world, ['start', '--replace', 'shop/data.volume'])
  expect(stderr).toContain('"podman volume rm systemd-data"')
})

it('containers: files that are started one by one share their network', async () => {
  const world = await worldWith({
    'a.container': `${image}Volume=a.volume:/a\nNetwork=n.network\n`,
    'b.container': `${image}Volume=b.volume:/b\nNetwork=n.network\n`,
    'a.volume': '[Volume]\n',
    'b.volume': '[Volume]\n',
    'n.network': '[Network]\n',
  })
  for (const file of ['a.container', 'b.container', 'a.container', 'b.container']) {
    const { exit, stderr } = await fleetctlIn(world, ['start', file])
    expect([exit, /differs/.test(stderr)]).toEqual([0, false])
  }
  const units = await world.cluster.client.listUnits()
  expect(units.filter(({ options }) => !options.some(({ name }) => name === 'MachineOf'))).toMatchObject([
    { name: 'a-volume.service' },
  ])
})

it('containers: each instance has its own files, and so its own machine', async () => {
  const world = await worldWith({ 'web@.container': `${image}EnvironmentFile=web.env\n`, 'web.env': 'A=1\n' })
  expect(await fleetctlIn(world, ['start', 'web@1.container'])).toMatchObject({ exit: 0 })
  expect([await peerOf(world, 'web@1.service'), await peerOf(world, 'web-files@1.service')]).toEqual([
    undefined,
    'web@%i.service',
  ])
})
