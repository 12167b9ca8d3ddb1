import { expect, it } from 'vitest'
import { CatchUpLogRetention } from './retained-entries.ts'

/** A leader with room for three runs of entries, and a member that needs a snapshot. */
function keeping() {
  const kept = new CatchUpLogRetention(3000)
  kept.keepFor('b2', 0)
  const release = (lastIndex: number, match: number, tick = 0) => {
    kept.noteApplied(800)
    return kept.release(lastIndex, [{ member: 'b2', match, state: 'replicate', isActive: true }], tick)
  }
  return { kept, release }
}

it('forgets only what the member has, until it has caught up', () => {
  const { release } = keeping()
  expect([release(10, 0), release(20, 0), release(30, 15), release(40, 15)]).toEqual([
    undefined,
    undefined,
    10,
    undefined,
  ])
  expect([release(50, 35), release(60, 60), release(70, 60)]).toEqual([30, 60, 70])
})

it('forgets all when the member is too far behind', () => {
  const { release } = keeping()
  expect([10, 20, 30, 40].map((index) => release(index, 0))).toEqual([undefined, undefined, undefined, 40])
})

it('keeps nothing for a member that is silent', () => {
  const { kept, release } = keeping()
  kept.noteHeard('b2', 30)
  expect([release(10, 0, 60), release(20, 0, 90)]).toEqual([undefined, 20])
})
