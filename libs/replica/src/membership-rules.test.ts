import { expect, it } from 'vitest'
import { checkMembershipChange, type MembershipState } from './membership-rules.ts'

/** One letter per member. Each has its ID as its URL, and `z` was removed. */
const stateOf = (voters: string, { silent = '', learners = '' } = {}): MembershipState => ({
  voters: [...voters],
  silent: [...silent],
  removed: ['z'],
  members: [...voters, ...learners].map((id) => ({ id, peerUrls: [id], name: voters.includes(id) ? id : '' })),
})

it.each([
  ['a', 'abc', '', false],
  ['a', 'abc', 'c', true],
  ['c', 'abc', 'c', false],
  ['a', 'abcd', 'd', false],
  ['a', 'abcde', 'de', true],
  ['x', 'abc', 'c', false],
])(
  'removing %s from the voters %s while "%s" are silent is refused unless forced: %s',
  (id, voters, silent, isRefused) => {
    const state = stateOf(voters, { silent, learners: 'x' })
    expect(checkMembershipChange({ kind: 'remove', id }, state)?.code).toBe(
      isRefused ? 'replica/quorum-at-risk' : undefined,
    )
    expect(checkMembershipChange({ kind: 'remove', id }, state, { isForced: true })).toBeUndefined()
  },
)

it.each([
  ['add', 'd', 'new', undefined],
  ['add', 'x', 'new', 'id-exists'],
  ['add', 'z', 'new', 'id-removed'],
  ['add', 'd', 'x', 'url-exists'],
  ['update', 'a', 'a', undefined],
  ['update', 'a', 'x', 'url-exists'],
  ['update', 'd', 'new', 'id-unknown'],
  ['remove', 'z', '', 'id-removed'],
  ['remove', 'a', '', 'last-voter'],
] as const)('with voter a and learner x, even a forced %s of %s at "%s" is refused as: %s', (kind, id, url, reason) => {
  const state = stateOf('a', { learners: 'x' })
  expect(checkMembershipChange({ kind, id, peerUrls: [url] }, state, { isForced: true })?.reason).toBe(reason)
})

it.each([
  ['a', 'not-learner'],
  ['d', 'id-unknown'],
  ['x', 'learner-not-ready'],
  ['s', 'learner-not-ready'],
  ['r', undefined],
])('promoting %s, where x never started, s is silent and r runs, is refused as: %s', (id, reason) => {
  const state = { ...stateOf('ars', { learners: 'x', silent: 's' }), voters: ['a'] }
  expect(checkMembershipChange({ kind: 'promote', id }, state)?.reason).toBe(reason)
})

it.each([
  ['add', 'n', 'a', '', undefined],
  ['add', 'n', 'abc', 'x', undefined],
  ['add', 'n', 'abc', 'xy', 'too-few-started'],
  ['remove', 'a', 'ab', 'x', 'too-few-started'],
  ['remove', 'x', 'ab', 'x', undefined],
] as const)(
  'the strict check of %s %s, with %s started and "%s" not, gives %s',
  (kind, id, started, learners, reason) => {
    const state = stateOf(started, { learners })
    expect(checkMembershipChange({ kind, id, peerUrls: [id] }, state, { isStrict: true })?.reason).toBe(reason)
  },
)

it.each([
  ['abc', '', true, undefined],
  ['ab', '', true, undefined],
  ['abc', 'c', true, 'too-few-answer'],
  ['abc', 'c', false, undefined],
  ['abcde', 'e', true, undefined],
  ['abcde', 'de', true, 'too-few-answer'],
])(
  'adding to the voters %s while "%s" are silent, with a vote at once: %s, gives %s',
  (voters, silent, votesAtOnce, reason) => {
    const change = { kind: 'add', id: 'n', peerUrls: ['n'], votesAtOnce } as const
    expect(checkMembershipChange(change, stateOf(voters, { silent }))?.reason).toBe(reason)
  },
)

it.each(['add', 'update'] as const)("%s is refused if any of the peer URLs is any of another member's", (kind) => {
  const members = [
    { id: 'a', peerUrls: ['a'] },
    { id: 'b', peerUrls: ['b1', 'b2'] },
  ]
  const change = { kind, id: kind === 'add' ? 'n' : 'a', peerUrls: ['new', 'b2'] }
  expect(checkMembershipChange(change, { ...stateOf('ab'), members })?.reason).toBe('url-exists')
})
