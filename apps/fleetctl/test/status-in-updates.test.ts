/** What `status` says while `apply` updates an application. */
import { expect, it } from 'vitest'
import { service } from './running-world.ts'
import { advance, fleetctlIn, worldWith } from './world.ts'

const version = (number: number) =>
  service(`Environment=V=${number}`, '[X-Fleet]', 'Replicas=3', 'Port=auto', 'DrainSec=1', 'MinReadySec=1')

async function runningShop() {
  const world = await worldWith({ 'shop/web@.service': version(1) })
  await fleetctlIn(world, ['apply', '--yes', 'shop/'])
  world.files.set('shop/web@.service', version(2))
  return world
}

it('names an update that goes well, and reports no problem', async () => {
  const world = await runningShop()
  await fleetctlIn(world, ['apply', '--yes', '--no-block', 'shop/'])
  const during: string[] = []
  do {
    await advance(world, 700)
    during.push((await fleetctlIn(world, ['status'])).stdout)
  } while (during.at(-1)?.includes('application shop: the update to revision 2 is under way'))
  during.pop()
  expect(during.length).toBeGreaterThan(5)
  expect(during.filter((text) => !text.includes('Everything is well'))).toEqual([])
})

it('reports a group that lacks several members, also during an update', async () => {
  const world = await runningShop()
  for (const machine of world.cluster.machines) {
    for (const unit of ['web@2.service', 'web@3.service']) machine.failCheck(unit, 'connection refused')
  }
  await advance(world, 7000)
  await fleetctlIn(world, ['apply', '--yes', '--no-block', 'shop/'])
  await advance(world)
  expect(await fleetctlIn(world, ['status'])).toMatchObject({ exit: 1 })
})
