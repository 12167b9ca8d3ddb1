import { expect, it } from 'vitest'
import { describeAccess } from './access.ts'

const user = (name: string, roles: string[], hasToken = true) => ({ name, roles, hasToken, hasPassword: false })

it.each([
  [['viewer'], [true, false, false, false]],
  [['admin'], [true, true, true, true]],
  [
    ['operator:web@*', 'deployer:shop/'],
    [true, ['web@*', 'shop/'], ['shop/'], false],
  ],
  [
    ['operator', 'deployer:shop/'],
    [true, true, ['shop/'], false],
  ],
  [['agent:m1'], [true, false, false, ['m1']]],
  [
    ['admin:web', 'king'],
    [false, false, false, false],
  ],
])('gives the roles %j the rights %j', (roles, rights) =>
  expect(describeAccess({ isOn: true, users: [user('ann', roles)] }, '').users[0]?.rights).toEqual(rights),
)

it('shows that a user with only a certificate may do everything while access control is off', () => {
  const users = [user('ann', ['viewer'], false), user('bob', ['viewer']), user('eve', ['admin'])]
  expect(describeAccess({ isOn: false, users }, 'role:viewer').users).toMatchObject([
    { name: 'ann', isEnforced: false, rights: [true, true, true, true] },
    { name: 'bob', isEnforced: true, rights: [true, false, false, false] },
  ])
})
