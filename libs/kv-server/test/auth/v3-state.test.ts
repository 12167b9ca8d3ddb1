/** The document `/3/auth` of docs/formats/keyspace.md. */
import { byteStringOf } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { changeV3Auth, createV3AuthReader, isRoot, loadV3Auth, type V3AuthDraft } from '../../src/auth/v3-state.ts'
import { setCommand } from '../../src/replica/commands.ts'
import { createMemoryReplica } from '../memory-replica.ts'

const permission = { permType: 'WRITE', key: '\xff', rangeEnd: '\0' } as const
const state = {
  tokenKey: 'secret',
  revision: 2,
  users: new Map([['žofie', { hash: 'h', roles: ['r'] }]]),
  roles: new Map([['r', [permission]]]),
}
const stored = byteStringOf(
  '{"tokenKey":"secret","revision":2,"users":[["žofie",{"hash":"h","roles":["r"]}]],' +
    '"roles":[["r",[{"permType":"WRITE","key":"ÿ","rangeEnd":"\\u0000"}]]]}',
)
const addRole = (name: string) => (draft: V3AuthDraft) => void draft.roles.set(name, [])

it('is stored in the documented form, and read back', async () => {
  const replica = createMemoryReplica()
  const read = createV3AuthReader(replica.store)
  expect(read()).toEqual({ tokenKey: undefined, revision: 1, users: new Map(), roles: new Map() })
  await changeV3Auth(replica, (draft) => Object.assign(draft, { ...state, revision: draft.revision }))
  expect([replica.store.valueOf('/3/auth'), read()]).toEqual([stored, state])
})

it('is the same object until it changes, and a change does not touch that object', async () => {
  const replica = createMemoryReplica()
  const read = createV3AuthReader(replica.store)
  await changeV3Auth(replica, addRole('a'))
  const before = read()
  replica.propose(setCommand('/1/other', 'x'), () => undefined)
  await changeV3Auth(replica, addRole('a'))
  expect(read()).toBe(before)
  await changeV3Auth(replica, addRole('b'))
  expect([before.roles.size, read().roles.size]).toEqual([1, 2])
})

it.each([0, 1])('keeps both of two concurrent changes, each in a revision, after %i earlier ones', async (earlier) => {
  const replica = createMemoryReplica()
  if (earlier > 0) await changeV3Auth(replica, addRole('earlier'))
  const held: (() => void)[] = []
  replica.held = held
  const changes = ['a', 'b'].map((name) => changeV3Auth(replica, addRole(name)))
  replica.held = undefined
  for (const apply of held) apply()
  await Promise.all(changes)
  const { revision, roles } = createV3AuthReader(replica.store)()
  expect([revision, [...roles.keys()].slice(earlier)]).toEqual([3 + earlier, ['a', 'b']])
})

it.each([state, { ...state, users: new Map() }, { ...state, roles: new Map() }])(
  'is imported with its revision, unless the tree has its own (%#)',
  (imported) => {
    const { store } = createMemoryReplica()
    loadV3Auth(store, imported, 5)
    loadV3Auth(store, { ...state, tokenKey: 'other' }, 6)
    expect(createV3AuthReader(store)()).toEqual(imported)
  },
)

it('makes a user root by the role root, among any others', () =>
  expect([{ roles: ['a', 'root', 'z'] }, { roles: ['rooted'] }, { roles: [] }, undefined].map(isRoot)).toEqual([
    true,
    false,
    false,
    false,
  ]))
