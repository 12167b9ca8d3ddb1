import type { FleetStoreMember } from '@cluster/fleet-api'
import { seededRandom } from '@cluster/prelude'
import { createManualClock } from '@cluster/testing'
import { expect, it, onTestFinished } from 'vitest'
import { createStoreAccess } from './store-access.ts'

function start(state: Partial<FleetStoreMember>) {
  const [clock, stop] = [createManualClock(), new AbortController()]
  const member = { id: 'a', name: 'a', peerUrls: [], votes: true, leads: false, behind: 0, ...state }
  const counts = { lists: 0, changes: 0 }
  const list = async () => {
    counts.lists++
    return [{ ...member }]
  }
  const access = createStoreAccess({ list, onChange: () => counts.changes++, clock, random: seededRandom(1) })
  void access.run(stop.signal)
  onTestFinished(() => stop.abort())
  access.check()
  return { access, member, counts, clock }
}

it('neither asks again nor publishes while all members are reached', async () => {
  const { counts, clock } = start({})
  await clock.advance(3_600_000)
  expect(counts).toEqual({ lists: 1, changes: 0 })
})

it('publishes an unreached member once, and withdraws it when it is down for all', async () => {
  const { access, member, counts, clock } = start({ unreachedPort: 2379 })
  await clock.advance(600_000)
  expect([access.unreached(), counts.changes]).toEqual([[{ member: 'a', port: 2379 }], 1])
  expect(counts.lists).toBeLessThan(16)
  Object.assign(member, { behind: undefined, unreachedPort: undefined })
  await clock.advance(600_000)
  expect([access.unreached(), counts.changes]).toEqual([undefined, 2])
})

it('does not publish a member that it has missed only once', async () => {
  const { member, counts, clock } = start({ unreachedPort: 2379 })
  await clock.advance(1000)
  member.unreachedPort = undefined
  await clock.advance(600_000)
  expect(counts.changes).toBe(0)
})
