/** The health of an application in every report, against the real leader and agents. */
import { createTestCluster } from '@cluster/testing/internal'
import { expect, it } from 'vitest'
import { fleetctlIn, worldAround } from './world.ts'

const web =
  '[Service]\nExecStart=/bin/web\n[X-Fleet]\nPort=auto\nDrainSec=0\nMinReadySec=1\nReadyTimeoutSec=6\nRecover=no\n'

it('a halted first update is one problem, is done once its unit recovers, and has one health in every report', async () => {
  let problem: string | undefined = 'denied'
  await using cluster = await createTestCluster({ machines: 2, health: () => problem })
  const world = worldAround(cluster)
  const type = (line: string) => fleetctlIn(world, line.split(' '))
  const json = async (line: string) => JSON.parse((await type(`${line} --output json`)).stdout)
  const reports = async () => {
    const all = [await json('status shop/'), ...(await json('list-apps')), ...(await json('status')).applications]
    return all.map(({ health, state }) => `${health} ${state}`)
  }
  const thrice = (text: string) => [text, text, text]

  world.files.set('shop/web.service', web)
  expect((await type('apply --yes shop/')).exit).toBe(1)
  expect(await reports()).toEqual(thrice('degraded halted'))
  expect((await json('status')).troubles).toMatchObject([{ code: 'halted', unitProblems: [{ about: 'web.service' }] }])
  expect((await type('status')).stdout).toContain('1 application: 1 degraded (shop)\n')

  problem = undefined
  await cluster.clock.advance(20_000)
  expect(await reports()).toEqual(thrice('ready done'))
  expect((await type('status shop/')).exit).toBe(0)
  expect((await type('history shop/')).stdout).toContain('watched')
  await cluster.clock.advance(300_000)
  expect((await type('history shop/')).stdout).toContain('done (good)')

  await type('stop --yes web.service')
  expect(await reports()).toEqual(thrice('stopped done'))
})
