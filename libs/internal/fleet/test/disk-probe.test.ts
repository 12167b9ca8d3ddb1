/** Decisions that count on the store's members, while one of them has a disk that hangs and nothing is written. */
import type { FleetStoreMember } from '@cluster/fleet-api'
import { testMachineId } from '@cluster/testing/internal'
import { storeMember } from '@cluster/testing/support/api-cluster'
import { expect, it } from 'vitest'
import { createRebootWorld } from './reboot-world.ts'

/** `m0` leads, and is the member with the store's ports. A hanging disk is reported five seconds after a probe. */
async function openWorld() {
  const disk = { flushesLeft: Number.POSITIVE_INFINITY, stallsAtMs: Number.POSITIVE_INFINITY }
  const calls: string[] = []
  const stateOfLast = (): Partial<FleetStoreMember> =>
    disk.stallsAtMs === Number.POSITIVE_INFINITY
      ? { behind: 0 }
      : { behind: 1, stall: world.clock.monotonicMs() > disk.stallsAtMs ? 'log' : undefined }
  const store = {
    list: async () =>
      [0, 1, 2].map((at) =>
        storeMember(`e${at}`, { name: testMachineId(at), behind: 0, ...(at === 2 && stateOfLast()) }),
      ),
    async probeDisks() {
      calls.push('probe')
      if (disk.flushesLeft-- <= 0) disk.stallsAtMs = Math.min(disk.stallsAtMs, world.clock.monotonicMs() + 5000)
      return true
    },
    remove: async (id: string) => void calls.push(`remove ${id}`),
  }
  const world: Awaited<ReturnType<typeof createRebootWorld>> = await createRebootWorld({
    machines: { 0: { ports: { store } } },
  })
  return { ...world, disk, calls }
}

it('no member gets a reboot slot, and the wait writes nothing more', async () => {
  await using world = await openWorld()
  world.disk.flushesLeft = 0
  await world.request([1])
  await world.clock.advance(20_000)
  expect([await world.queue(), world.calls]).toEqual([['m1 wanted: store-member-unhealthy m2'], ['probe']])
})

it('the disks are probed again before a machine that has its slot goes down', async () => {
  await using world = await openWorld()
  world.disk.flushesLeft = 1
  await world.request([1])
  await world.clock.advance(20_000)
  expect([await world.queue(), world.rebootCounts()]).toEqual([['m1 leaving: store-member-unhealthy m2'], [0, 0, 0]])
})

it.each([
  [true, 'cannot commit', ['probe']],
  [false, 'removed', ['probe', 'remove e1']],
])('a member is removed only if the others flush; a disk hangs: %s', async (hangs, outcome, calls) => {
  await using world = await openWorld()
  world.disk.flushesLeft = hangs ? 0 : 1
  const removal = world.client.removeStoreMember('e1').then(() => 'removed', String)
  await world.clock.advance(hangs ? 5500 : 300)
  expect([await removal, world.calls]).toEqual([expect.stringContaining(outcome), calls])
})

it('the status probes at most every five seconds, and a scrape of the metrics every five minutes', async () => {
  await using world = await openWorld()
  const probesWithin12Seconds = async (ask: () => unknown): Promise<number> => {
    for (let second = 0; second < 12; second++) await Promise.all([ask(), world.clock.advance(1000)])
    return world.calls.splice(0).length
  }
  expect(await probesWithin12Seconds(() => world.client.store())).toBe(3)
  expect(await probesWithin12Seconds(() => world.machine(0).fleet().cachedClient?.store())).toBe(1)
})
