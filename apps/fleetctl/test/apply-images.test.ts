/** An image in the directory of an application, against the real leader and agents. */
import { createTestCluster } from '@cluster/testing/internal'
import { createOciImage } from '@cluster/testing/support/oci-image'
import { expect, it, onTestFinished } from 'vitest'
import { advance, fleetctlIn, worldAround } from './world.ts'

// biome-ignore lint/suspicious/noTemplateCurlyInString: a variable of unit files
const unit = '[Container]\nImage=oci:${FLEET_FILES}/image\n[X-Fleet]\nReplicas=2\nMinReadySec=1\n'

async function createShop(...architectures: readonly string[]) {
  const cluster = await createTestCluster({
    config: { agentTtlSeconds: 300, engineIntervalMs: 60_000 },
    machines: architectures.map((each) => ({ metadata: { 'fleet.arch': each } })),
  })
  onTestFinished(() => cluster[Symbol.asyncDispose]())
  const world = worldAround(cluster)
  const put = (layers: readonly string[], platform = 'linux/amd64'): void => {
    const files = { 'shop/web@.container': unit, ...createOciImage('shop/image', { layers, platforms: [platform] }) }
    world.files.clear()
    for (const [path, text] of Object.entries(files)) world.files.set(path, text)
  }
  const calls = (verb: string) =>
    cluster.machines.flatMap(({ systemd }) => systemd.calls().filter((call) => call.startsWith(verb)))
  return { cluster, world, put, calls, type: (line: string) => fleetctlIn(world, line.split(' ')) }
}

const base = 'b'.repeat(300 * 1024)

it('the plan, the diff and the history have one line for an image, with the bytes to upload', async () => {
  const { put, type } = await createShop('amd64')
  put([base, 'one'])
  expect((await type('apply --yes shop/')).stdout).toMatch(/^image\/ \(new image, 30\d(?:\.\d+)?K to upload\)$/m)
  put([base, 't'.repeat(10 * 1024)])
  const { stdout } = await type('diff shop/')
  expect(stdout.match(/.*image.*|.*sha256.*/g)).toEqual([
    expect.stringMatching(/^image\/ \(changed image, 1\d(?:\.\d+)?K to upload\)$/),
  ])
  await type('apply --yes shop/')
  expect((await type('history shop/ 2')).stdout).toMatch(/\n\nimage\/ \(changed image\)\n$/)
})

it('in a mixed cluster, instances run only on machines of the architecture of their image', async () => {
  const { cluster, put, type } = await createShop('amd64', 'arm64', 'amd64')
  put(['one'], 'linux/riscv64')
  expect(await type('apply --yes shop/')).toMatchObject({
    exit: 1,
    stderr: expect.stringMatching(/^shop\/web@.container:2: error: the image image\/ is for riscv64/),
  })
  put(['one'], 'linux/arm64')
  expect(await type('apply --yes shop/')).toMatchObject({ exit: 0 })
  expect([1, 2].flatMap((number) => cluster.runsOn(`web@${number}.service`))).toEqual([1, 1])
  expect((await type('list-machines --no-legend --fields=arch,metadata')).stdout).toMatch(/^amd64\s+-\narm64\s+-\n/)
  put(['one'], 'linux/amd64')
  expect(await type('apply --yes shop/')).toMatchObject({ exit: 0 })
  expect([1, 2].flatMap((number) => cluster.runsOn(`web@${number}.service`)).sort()).toEqual([0, 2])
})

it('a machine that what-if adds has the architecture of the others', async () => {
  const { world, put, type } = await createShop('amd64')
  put(['one'])
  world.files.set('shop/web@.container', `${unit}Conflicts=web@*\n`)
  await type('apply --yes --force --no-block shop/')
  await advance(world, 20_000)
  expect((await type('what-if add-machine')).stdout).toMatch(/new-machine-1\s+web@2/)
})

it('a machine removes the images of a file set with that set, and not before', async () => {
  const { cluster, world, put, type, calls } = await createShop('amd64')
  put(['one'])
  await type('apply --yes shop/')
  const first = (await cluster.client.getUnit('web@1.service'))?.options.find(({ name }) => name === 'FileSet')?.value
  put(['two'])
  await type('apply --yes shop/')
  expect(calls('remove-images')).toEqual([])
  await advance(world, 700_000)
  expect(calls('remove-images')).toEqual([`remove-images ${first}`])
})
