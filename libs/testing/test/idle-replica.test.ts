/** What an idle member costs, counted in virtual time: docs/decisions/048-idle-members.md. */
import { expect, it, onTestFinished } from 'vitest'
import { createMember } from '../src/replica/member.ts'
import { SimulationEnvironment } from '../src/sim/world.ts'

async function openIdleCluster(count: number) {
  const world = new SimulationEnvironment(1, { delayMs: 0.2 })
  world.suspendFaults()
  const ids = Array.from({ length: count }, (_, at) => `m${at + 1}`)
  const network = new Map<string, (frame: Uint8Array) => void>()
  const checked = { apply: () => undefined, snapshot: () => [], restore: async () => undefined }
  const createInstance = () => ({ checked })
  const onFatal = (error: unknown) => expect.unreachable(String(error))
  const members = ids.map((id) => createMember({ id, ids, world, network, createInstance, onFatal }))
  const pass = async (ms: number): Promise<void> => {
    const endMs = world.timeline.nowMs + ms
    for (let run = world.timeline.next(endMs); run !== undefined; run = world.timeline.next(endMs)) {
      run()
      await new Promise((resolve) => process.nextTick(resolve))
    }
  }
  for (const member of members) {
    member.start()
    onTestFinished(member.losePower)
    await pass(130)
  }
  await pass(6000)
  const leader = members.find((member) => member.replica()?.status.isLeader) ?? expect.unreachable('no leader')
  return { members, leader, followers: members.filter((member) => member !== leader), pass }
}

it.each([
  [1, 2, 0],
  [3, 16, 11],
])('of %d idle members, the leader runs at most %d times a second, and a follower %d times', async (count, ...most) => {
  const { leader, followers, pass } = await openIdleCluster(count)
  const counts = () => [leader, ...followers].map((member) => member.turnCount())
  const before = counts()
  await pass(10_000)
  const [ofLeader, ...ofFollowers] = counts().map((turns, at) => Math.round((turns - (before[at] ?? 0)) / 10))
  expect(ofLeader).toBeLessThanOrEqual(most[0])
  expect(Math.max(0, ...ofFollowers)).toBeLessThanOrEqual(most[1])
})

it.each([
  ['its leader stalls for 0.75 s', 750, 'leader'],
  ['its followers stall for 0.85 s', 850, 'followers'],
  ['the host of all its members stalls for 5 s', 5000, 'members'],
] as const)('an idle cluster holds no election when %s', async (_, stallMs, who) => {
  const cluster = await openIdleCluster(3)
  const roles = () => cluster.members.map((member) => member.replica()?.status.leaderSinceMs)
  const before = roles()
  for (let round = 0; round < 10; round += 1) {
    for (const member of [cluster[who]].flat()) member.pause(stallMs)
    await cluster.pass(stallMs + 1000 + 53 * round)
  }
  expect(roles()).toEqual(before)
})

it('an idle cluster has a new leader within 1.7 s of a power cut', async () => {
  const { leader, followers, pass } = await openIdleCluster(3)
  leader.losePower()
  await pass(1700)
  expect(followers.filter((member) => member.replica()?.status.isLeader)).toHaveLength(1)
})
