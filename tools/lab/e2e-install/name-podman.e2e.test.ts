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

it("with systemd-resolved, names resolve on podman's own networks, after doctor's remedy on podman 4", async () => {
  const problems = async () => (await doctor(cluster, 'm3')).filter(({ state }) => state !== 'good')
  await cluster.sh('m3', startOnOwnNetwork('podman'))
  // podman 4 gives the container the upstream servers beside aardvark-dns. podman 5 does not, and needs no remedy.
  if ((await cluster.sh('m3', 'podman --version')).includes('version 4.')) {
    const found = await problems()
    expect(found).toMatchObject([{ kind: 'container-names' }])
    await cluster.sh('m3', `${commandOf(found[0]?.hint)}; podman rm --force peer; ${startOnOwnNetwork('podman')}`)
  }
  await cluster.sh('m3', askOnOwnNetwork('podman'))
  expect(await problems()).toEqual([])
})
