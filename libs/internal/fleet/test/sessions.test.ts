/** Login codes and sessions, as a caller on a TLS port without client certificates sees them. Access control is off. */
import { createHash } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { type Route, routes } from '@cluster/fleet-api'
import { createManualClock, createModelKv } from '@cluster/testing'
import { createApiRequest, readApiResponse, startCluster, type TestCluster } from '@cluster/testing/support/api-cluster'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { createAccessReader } from '../src/api/access.ts'
import { userLimits } from '../src/api/admission.ts'
import { createApi } from '../src/api/router.ts'
import { createStoreContext } from '../src/api/store-api.ts'
import type { AccessRules } from '../src/registry/codec.ts'

let cluster: TestCluster
beforeEach(async () => {
  cluster = await startCluster({ size: 2 })
})
afterEach(() => cluster[Symbol.asyncDispose]())

/** The tests abbreviate tokens. */
const padded = (token: string): string => token.padEnd(43, '_')
const hashOf = (token: string): string => createHash('sha256').update(padded(token)).digest('hex')

async function ask(method: string, path: string, { token = '', body = undefined as unknown, machine = 0 } = {}) {
  const request = createApiRequest(method, path.startsWith('/') ? path : `/fleet/v1/${path}`, body)
  const headers =
    token === '' ? request.headers : [...request.headers, ['Authorization', `Bearer ${padded(token)}`] as const]
  const peer = { kind: 'tcp', address: '10.0.0.9', port: 1, isSecure: true } as const
  const { api } = cluster.machine(machine).fleet()
  return readApiResponse(await cluster.wait(Promise.resolve(api({ ...request, headers, peer }))))
}

const invite = async (user: string, roles?: readonly string[]): Promise<string> =>
  JSON.parse((await cluster.ask('POST', `/fleet/v1/access/${user}/login-code`, { minutes: 1, roles })).text).code

const redeem = async (code: string, token: string, machine = 0): Promise<number> =>
  (await ask('PUT', 'sessions', { body: { code, token: padded(token) }, machine })).status

const read = async (token: string): Promise<number> => (await ask('GET', 'units', { token })).status

it('a caller without credentials gets nothing while access control is off', async () => {
  for (const path of ['units', 'machines', 'access', 'cluster-info', 'store', 'certificates', 'watch', '/metrics'])
    expect((await ask('GET', path)).status, path).toBe(401)
  expect((await ask('POST', 'access/eve/login-code', { body: { minutes: 1 } })).status).toBe(401)
})

it('only health, discovery and the login need no credentials', () => {
  const open = Object.entries<Route>(routes).filter(([, { right }]) => right === 'none')
  expect(open.map(([name]) => name).sort()).toEqual(['createSession', 'discovery', 'health'])
})

it('a session has only the roles of its user while access control is off', async () => {
  expect(await redeem(await invite('ann'), 'a')).toBe(200)
  const cordon = async () => (await ask('PUT', `cordons/${cluster.machine(0).id}`, { token: 'a', body: {} })).status
  expect([await read('a'), await cordon()]).toEqual([200, 403])
  await invite('ann', ['admin'])
  await invite('ann')
  expect(await cordon()).toBe(204)
})

it('a login code works once, also when two clients race on different members', async () => {
  const code = await invite('ann')
  expect(await read(code)).toBe(401)
  const statuses = await Promise.all([redeem(code, 'a', 0), redeem(code, 'b', 1)])
  expect(statuses.toSorted()).toEqual([200, 401])
  expect([await read('a'), await read('b')]).toEqual(statuses)
})

it('a login can be repeated with the same token, but not after the session has ended', async () => {
  const code = await invite('ann')
  expect([await redeem(code, 'a', 0), await redeem(code, 'a', 1)]).toEqual([200, 200])
  await ask('DELETE', `sessions/${hashOf('a')}`, { token: 'a' })
  expect([await redeem(code, 'a'), await read('a')]).toEqual([401, 401])
})

it('a login code expires, and its session outlasts it', async () => {
  const [early, late] = [await invite('ann'), await invite('ann')]
  await redeem(early, 'a')
  await cluster.clock.advance(61_000)
  expect([await redeem(late, 'b'), await read('b'), await read('a')]).toEqual([401, 401, 200])
})

it('removing a user ends the sessions and the unused codes', async () => {
  await redeem(await invite('ann'), 'a')
  const code = await invite('ann')
  await cluster.ask('DELETE', '/fleet/v1/access/ann')
  expect([await read('a'), await redeem(code, 'b')]).toEqual([401, 401])
})

it('a user can end own sessions only, and keeps the others through a change of roles', async () => {
  for (const [user, token] of Object.entries({ ann: 'a', bob: 'b' })) await redeem(await invite(user), token)
  await redeem(await invite('ann'), 'c')
  await cluster.ask('PUT', '/fleet/v1/access/ann', { roles: ['operator'] })
  for (const other of ['b', 'c']) await ask('DELETE', `sessions/${hashOf(other)}`, { token: 'a' })
  expect([await read('a'), await read('b'), await read('c')]).toEqual([200, 200, 401])
})

it('the seventeenth session of a user ends the oldest, and unused codes end none', async () => {
  for (let count = 0; count < 17; count++) await redeem(await invite('ann'), `token-${count}`)
  for (let count = 0; count < 17; count++) await invite('ann')
  expect([await read('token-0'), await read('token-1'), await read('token-16')]).toEqual([401, 200, 200])
})

it('logins are audited, and neither the store nor the audit log has a code or a token', async () => {
  const code = await invite('ann')
  await redeem(code, 'a')
  await redeem(code, 'b')
  await ask('DELETE', `sessions/${hashOf('a')}`, { token: 'a' })
  const { audited } = cluster.machine(0)
  expect(audited.map(({ user, status }) => `${user} ${status}`)).toEqual([
    'local 200',
    'ann 200',
    'stranger 401',
    'ann 204',
  ])
  await redeem(await invite('ann'), 'c')
  const unused = await invite('ann')
  const kept = JSON.stringify([audited, await cluster.store.get('/_coreos.com/fleet/access/rules')])
  for (const secret of [code, unused, padded('a'), padded('c')]) expect(kept).not.toContain(secret)
  expect(kept).toContain(hashOf('c'))
})

it('wrong login codes are rate-limited', async () => {
  for (let count = 0; count < 12; count++) await redeem('wrong', 'a')
  expect(await redeem('wrong', 'a')).toBe(429)
})

it('a change that would make the users unreadable is refused', async () => {
  await redeem(await invite('ann'), 'a')
  const roles = Array.from({ length: 200 }, (_, at) => `operator:${'x'.repeat(500)}${at}`)
  for (const user of ['cy', 'di']) await cluster.ask('PUT', `/fleet/v1/access/${user}`, { roles })
  expect((await cluster.ask('PUT', '/fleet/v1/access/bob', { roles })).status).toBe(500)
  expect(await read('a')).toBe(200)
})

it('a session can read the members, and change none, while the store is unreachable', async () => {
  await redeem(await invite('ann', ['admin']), 'a')
  await cluster.clock.advance(100)
  cluster.cut(0)
  await cluster.clock.advance(20_000)
  expect((await ask('GET', 'store', { token: 'a' })).status).toBe(200)
  expect((await ask('GET', 'store', { token: 'b' })).status).toBe(401)
  // A change is not judged by the users that were seen last, so a known and an unknown token fail alike.
  for (const token of ['a', 'b']) expect((await ask('DELETE', 'store/b2', { token })).status).toBe(503)
})

it('a flood of callers causes one read of the store at a time, and none gets a result older than its call', async () => {
  const finishers: (() => void)[] = []
  const readAccess = createAccessReader({
    readAccess: () => {
      const rules = { isOn: finishers.length > 0, users: new Map() }
      return new Promise((resolve) => finishers.push(() => resolve(rules)))
    },
  })
  const first = readAccess()
  await expect.poll(() => finishers.length).toBe(1)
  const later = Array.from({ length: 1000 }, readAccess)
  await setImmediate()
  expect(finishers).toHaveLength(1)
  finishers[0]?.()
  await expect.poll(() => finishers.length).toBe(2)
  finishers[1]?.()
  expect([(await first).isOn, (await Promise.all(later)).every(({ isOn }) => isOn)]).toEqual([false, true])
  expect(finishers).toHaveLength(2)
})

it('a login and a logout leave access control on, and keep the token of the user', async () => {
  await cluster.ask('PUT', '/fleet/v1/access', { on: true })
  const { token } = (await cluster.ask('PUT', '/fleet/v1/access/ann', { token: true })).json
  await cluster.ask('PUT', '/fleet/v1/access/ann', { roles: ['viewer'] })
  await redeem(await invite('ann'), 'a')
  await ask('DELETE', `sessions/${hashOf('a')}`, { token: 'a' })
  expect(await read(String(token))).toBe(200)
  expect((await cluster.ask('GET', '/fleet/v1/access')).json).toMatchObject({ on: true })
})

it('a user keeps the roles that were granted before the first login code', async () => {
  await cluster.ask('PUT', '/fleet/v1/access/ann', { roles: ['operator'] })
  const { json } = await ask('PUT', 'sessions', { body: { code: await invite('ann'), token: padded('a') } })
  expect(json).toEqual({ user: 'ann', roles: ['operator'] })
})

it('a new user is only a viewer, unless the login code names roles', async () => {
  const { json } = await ask('PUT', 'sessions', { body: { code: await invite('ann'), token: padded('a') } })
  expect(json).toEqual({ user: 'ann', roles: ['viewer'] })
})

it.each([
  ['a logout of no session', () => ask('DELETE', `sessions/${hashOf('b')}`, { token: 'a' })],
  ['a repeated login', (code: string) => ask('PUT', 'sessions', { body: { code, token: padded('a') } })],
])('a viewer writes neither to the store nor to the audit log by %s', async (_, send) => {
  const code = await invite('ann')
  await redeem(code, 'a')
  const written = async () => ({
    revision: (await cluster.store.get('/_coreos.com/fleet/access/rules'))?.revision,
    lines: cluster.machine(0).audited.length,
  })
  const before = await written()
  expect((await send(code)).status).toBeLessThan(300)
  expect(await written()).toEqual(before)
})

describe('while a read of the users is slow', () => {
  /** Sends requests with a wrong token. The read of the users lasts until `finishRead` is called. */
  function start() {
    const clock = createManualClock()
    const kv = createModelKv({ clock })
    const context = createStoreContext({ kv, clock, prefix: '/fleet', version: '1', onFailure: () => undefined })
    let finishRead = (): void => undefined
    const rules = new Promise<AccessRules>((resolve) => {
      finishRead = () => resolve({ isOn: true, users: new Map() })
    })
    const api = createApi({ ...context, readAccess: () => rules })
    const answered: string[] = []
    const send = async (address: string): Promise<void> => {
      const request = createApiRequest('GET', '/fleet/v1/units', undefined, [['Authorization', 'Bearer wrong']])
      await api({ ...request, peer: { kind: 'tcp', address, port: 1, isSecure: true } })
      answered.push(address)
    }
    return { send, answered, finishRead }
  }

  it('the credentials that have piled up are checked a few in each turn, and addresses take turns', async () => {
    const { send, answered, finishRead } = start()
    const sent = [...Array.from({ length: 200 }, () => send('10.0.0.9')), send('10.0.0.10')]
    finishRead()
    await setImmediate()
    expect(answered.length).toBeLessThan(10)
    await Promise.all(sent)
    expect(answered.indexOf('10.0.0.10')).toBeLessThan(10)
  })

  it.each([
    ['an address', () => '10.0.0.9'],
    ['an IPv6 network', (at: number) => `2001:db8::${at + 1}`],
  ])('only a limited number of requests wait for %s', async (_, addressAt) => {
    const { send, answered, finishRead } = start()
    const sent = Array.from({ length: userLimits.openMax + 5 }, (_, at) => send(addressAt(at)))
    sent.push(send('10.0.0.10'))
    await setImmediate()
    expect(answered).toHaveLength(5)
    finishRead()
    await Promise.all(sent)
  })
})
