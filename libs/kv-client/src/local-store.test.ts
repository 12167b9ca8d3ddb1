import { expect, it } from 'vitest'
import { chooseServerOwnerPolicy } from './local-store.ts'

const ownUid = process.geteuid?.() ?? 0
const otherUid = ownUid === 1000 ? 1001 : 1000

it.each([
  ['root', true, 0],
  ['the same user', true, ownUid],
  ['another system user', false, 1],
  ['another user', false, otherUid],
])('a default endpoint may belong to %s: %s', (_, isAllowed, uid) => {
  expect(chooseServerOwnerPolicy({ usesLocalStore: true })?.allows(uid)).toBe(isAllowed)
  expect(chooseServerOwnerPolicy({ usesLocalStore: true, username: 'ann' })?.allows(uid)).toBe(isAllowed)
})

it.each([
  ['the same user', true, ownUid],
  ['root', true, 0],
  ['another system user', false, 33],
  ['another user', false, otherUid],
])('a named endpoint of %s gets a password: %s', (_, isAllowed, uid) =>
  expect(chooseServerOwnerPolicy({ username: 'ann' })?.allows(uid)).toBe(isAllowed),
)
