import { expect, it } from 'vitest'
import { authenticate } from './access.ts'
import { createLoginLimiter, type LoginResult } from './logins.ts'

function start() {
  const state = { nowMs: 0, hashes: 0 }
  const logins = createLoginLimiter({
    monotonicMs: () => state.nowMs,
    compare: async ({ password }) => {
      state.hashes += 1
      if (String(password) === 'trouble') throw new Error('the store is away')
      return String(password) === 'right'
    },
  })
  const login = (host: number, user: string, password: string): Promise<LoginResult> =>
    logins.tryPassword({ address: `10.0.0.${host}`, user, password: Buffer.from(password), passwordId: user })
  return { state, login }
}
const atOnce = (count: number, one: (at: number) => Promise<LoginResult>) =>
  Promise.all(Array.from({ length: count }, (_, at) => one(at)))
const heldUp = { waitMs: 1000 }

it('a correct password is hashed only once', async () => {
  const { state, login } = start()
  expect(new Set(await atOnce(20, () => login(1, 'ann', 'right')))).toEqual(new Set(['right']))
  expect(state.hashes).toBe(1)
})

it('an address gets ten guesses, however many it sends at once, and does not throttle other addresses', async () => {
  const { state, login } = start()
  await atOnce(500, (at) => login(1, `user${at}`, 'guess'))
  expect(state.hashes).toBe(10)
  expect([await login(1, 'ann', 'right'), await login(2, 'ann', 'right')]).toEqual([heldUp, 'right'])
  state.nowMs = 1000
  expect(await login(1, 'ann', 'right')).toBe('right')
})

it('many addresses share ten guesses for one user, who can still log in from a known address', async () => {
  const { state, login } = start()
  await login(200, 'ann', 'right')
  await atOnce(30, (at) => login(at, 'ann', 'guess'))
  expect(state.hashes).toBe(11)
  expect([await login(201, 'ann', 'right'), await login(200, 'ann', 'right')]).toEqual([heldUp, 'right'])
})

it('a cached password cannot be guessed faster', async () => {
  const { login } = start()
  await login(1, 'ann', 'right')
  expect((await atOnce(11, (at) => login(1, 'ann', at < 10 ? 'guess' : 'right'))).slice(9)).toEqual(['wrong', heldUp])
})

it('a comparison that throws is not counted, and does not block the next one', async () => {
  const { login } = start()
  for (let turn = 0; turn < 40; turn++) await expect(login(1, 'ann', 'trouble')).rejects.toThrow('away')
  expect(await login(1, 'ann', 'right')).toBe('right')
})

it('all addresses of an IPv6 /64 share ten guesses, of tokens and passwords together', async () => {
  const logins = createLoginLimiter({ monotonicMs: () => 0, compare: async () => false })
  for (let host = 1; host <= 10; host++) expect(logins.refuseToken(`2001:db8::${host}`)).toBe('wrong')
  const attempt = { user: 'ann', password: Buffer.from('guess'), passwordId: 'ann' }
  expect(await logins.tryPassword({ ...attempt, address: '2001:db8::ff' })).toEqual(heldUp)
  expect(await logins.tryPassword({ ...attempt, address: '2001:db8:0:1::ff' })).toBe('wrong')
})

it('a flood from many addresses queues at most 32 hashes', async () => {
  const { state, login } = start()
  await atOnce(100, (at) => login(at, `user${at}`, 'guess'))
  expect(state.hashes).toBe(32)
})

/** The roles of `ann`, who was an admin when the store was last read for an outage, and is a viewer now. */
async function rolesOf(request: object, more?: object, isOn = true) {
  const rulesWith = (role: string) => ({ isOn, users: new Map([['ann', { roles: [role], passwordId: 'ann' }]]) })
  const context = {
    ...{ nowMs: () => 0, isServing: () => true, readAccess: async () => rulesWith('viewer') },
    lastSeenAccess: () => rulesWith('admin'),
    logins: createLoginLimiter({ monotonicMs: () => 0, compare: async () => true }),
    ...more,
  }
  const caller = await authenticate(Object(context), Object({ method: 'GET', headers: [], ...request }))
  return caller.kind === 'user' ? caller.roles : caller.kind
}
const overTls = { kind: 'tcp', address: '10.0.0.9', isSecure: true }
const withPassword = { peer: overTls, headers: [['Authorization', `Basic ${btoa('ann:right')}`]] }

it.each([
  ['GET', true, 'viewer'],
  ['GET', false, 'admin'],
  ...['PUT', 'POST', 'PATCH', 'DELETE'].map((method): [string, boolean, string] => [method, false, 'viewer']),
])('remembered roles apply only to reads during an outage: %s, while serving is %s', async (method, isServing, role) =>
  expect(await rolesOf({ ...withPassword, method }, { isServing: () => isServing })).toEqual([role]),
)

it('while access control is off, TLS without a certificate gives only the rights of a valid credential', async () => {
  const requests = [{ peer: overTls }, { peer: overTls, headers: [['Authorization', 'Bearer made-up']] }, withPassword]
  expect(await Promise.all(requests.map((request) => rolesOf(request, {}, false)))).toEqual([
    'guest',
    'stranger',
    ['viewer'],
  ])
})

it('an agent accepts no password', async () => expect(await rolesOf(withPassword, { agent: 'm1' })).toBe('stranger'))
