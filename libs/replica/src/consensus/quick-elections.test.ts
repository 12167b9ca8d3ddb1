import { firstSnapshot, type Message, Raft } from '@cluster/raft'
import { expect, it } from 'vitest'
import { createTestCluster } from '../../test/test-context.ts'
import { ElectionRetryTicker, pickTransferee } from './quick-elections.ts'

/** Three members, of which a leads. The election timeout is 10 ticks; for c it is 19 with a chance of 0.9. */
function open(chanceOfC: number) {
  const ids = ['a', 'b', 'c']
  const members = ids.map((id) => ({
    raft: new Raft({ id, random: { next: () => (id === 'c' ? chanceOfC : 0) }, snapshot: firstSnapshot(ids) }),
    elections: new ElectionRetryTicker(),
  }))
  /** These members tick, and those get their messages. Gives who leads. */
  const pass = (ticks: number, ticking: string, hearing: string): string => {
    for (let tick = 0; tick < ticks; tick += 1) {
      const sent: Message[] = members.flatMap(
        ({ raft, elections }) => (ticking.includes(raft.id) && elections.tick(raft)) || [],
      )
      for (let hop = 0; hop < 10; hop += 1) {
        for (const { raft } of members) {
          const ready = raft.ready()
          if (ready === undefined) continue
          sent.push(...ready.sendNow, ...ready.sendAfterSync)
          raft.advance(ready)
        }
        for (const message of sent.splice(0)) {
          const to = members.find(({ raft }) => raft.id === message.to && hearing.includes(raft.id))
          if (message.type === 'request-vote') to?.elections.noteRival(to.raft, message)
          to?.raft.step(message)
        }
      }
    }
    return members.map(({ raft }) => (raft.role.kind === 'leader' && hearing.includes(raft.id) ? raft.id : '')).join('')
  }
  expect(pass(10, 'a', 'abc')).toBe('a')
  return pass
}

it('a leader that hears nobody has a successor as soon as it steps down', () => {
  expect(open(0.9)(20, 'abc', 'bc')).toBe('b')
})

it('a member that asked a moment too early asks again', () => {
  const pass = open(0.9)
  expect([pass(1, 'b', 'bc'), pass(9, 'bc', 'bc'), pass(2, 'bc', 'bc')]).toEqual(['', '', 'b'])
})

it('a split vote costs three ticks', () => {
  const pass = open(0)
  expect([pass(10, 'bc', 'bc'), pass(3, 'bc', 'bc')]).toEqual(['', 'b'])
})

it('a leader hands over to the voter with the longest log, and never to a learner', () => {
  const { leader, settle } = createTestCluster(['l'])
  for (const hung of ['b', 'bc']) {
    leader.raft.proposeEmpty()
    settle([...hung])
  }
  expect(pickTransferee(leader.raft)).toBe('c')
})
