/** Names on packaged machines with podman. */
import { afterAll, beforeAll, expect, it } from 'vitest'
import type { GuideLab } from './guide.ts'
import { askOnOwnNetwork, commandOf, doctor, openNamesCluster, startOnOwnNetwork, testNamesWith } from './names-lab.ts'

let cluster: GuideLab
beforeAll(async () => {
  cluster = await openNamesCluster('podman')
}, 900_000)
afterAll(() => cluster?.[Symbol.asyncDispose]())

testNamesWith('podman', () => cluster)

it("without systemd-resolved, a container on a network of podman's own resolves all names", async () => {
  await cluster.sh('m2', `${startOnOwnNetwork('podman')}\n${askOnOwnNetwork('podman')}`)
})

it("with systemd-resolved, doctor offers the set-up that works on podman's own networks", async () => {
  const problems = async () => (await doctor(cluster, 'm3')).filter(({ state }) => state !== 'good')
  await cluster.sh('m3', startOnOwnNetwork('podman'))
  const found = await problems()
  expect(found).toMatchObject([{ kind: 'container-names' }])
  await cluster.sh('m3', `${commandOf(found[0]?.hint)}; podman rm --force peer; ${startOnOwnNetwork('podman')}`)
  await cluster.sh('m3', askOnOwnNetwork('podman'))
  expect(await problems()).toEqual([])
})
