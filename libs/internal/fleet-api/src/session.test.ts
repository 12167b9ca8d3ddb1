import { type Authority, createAuthority, createRevocationList } from '@cluster/pki'
import { joinPem } from '@cluster/pki/internal'
import { expect, it } from 'vitest'
import { applyClusterInfo } from './session.ts'

const [first, second] = [await createAuthority({ subject: 'first' }), await createAuthority({ subject: 'second' })]
const listOf = (authority: Authority, atMs: number) => createRevocationList(authority, { now: new Date(atMs) })
const [firstList, laterList, secondList] = [
  await listOf(first, 1000),
  await listOf(first, 2000),
  await listOf(second, 1000),
]

const states = {
  before: [[first], [firstList]],
  revoked: [[first], [laterList]],
  rotating: [
    [first, second],
    [firstList, secondList],
  ],
  'rotating without the new CRL': [[first, second], [firstList]],
  rotated: [[second], [secondList]],
} as const

const members = [{ machineId: 'a', url: 'https://10.0.0.1:2381' }]
function sessionIn(state: keyof typeof states) {
  const [authorities, lists] = states[state]
  const pems = {
    authorities: joinPem(authorities.map(({ certificate }) => certificate)),
    revocationLists: joinPem(lists),
  }
  return { user: 'ann', token: 't', members, ...pems }
}

it.each([
  ['before', 'revoked', 'revoked'],
  ['before', 'rotating', 'rotating'],
  ['rotating', 'rotated', 'rotated'],
  ['before', 'rotating without the new CRL', 'before'],
] as const)(
  'a session in the state %s, with a member in the state %s, ends in the state %s',
  (held, offered, expected) => {
    expect(applyClusterInfo(sessionIn(held), sessionIn(offered), '')).toEqual(sessionIn(expected))
  },
)

it.each([
  ['revoked', 'before'],
  ['rotating', 'before'],
  ['rotated', 'rotating'],
  ['rotated', 'before'],
] as const)('a session in the state %s takes no older CA or CRL from a member in the state %s', (held, offered) => {
  expect(applyClusterInfo(sessionIn(held), sessionIn(offered), '')).toEqual(sessionIn(held))
})

it('never takes a member without TLS, and never forgets all members', () => {
  const info = { ...sessionIn('before'), members: [{ machineId: 'b', url: 'http://10.0.0.2:2381' }] }
  expect(applyClusterInfo(sessionIn('before'), info, '').members).toEqual(members)
})
