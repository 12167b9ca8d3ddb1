import { describe, expect, it } from 'vitest'
import { FakeExchange } from '../fake-exchange.ts'
import { type AuthCase, createAuthCase, createEnabledCase } from './auth-case.ts'

const basic = (as: string) => ({ authorization: `Basic ${Buffer.from(as).toString('base64')}` })
const nextTurn = () => new Promise((resolve) => setImmediate(resolve))

/** Begins a watch below /app; with credentials it is served when the password has been compared. */
async function watch({ handler }: AuthCase, as?: string, query = '&stream=true'): Promise<FakeExchange> {
  const target = `/v2/keys/app/?wait=true&recursive=true${query}`
  const exchange = new FakeExchange({ target, headers: as === undefined ? {} : basic(as) })
  handler(exchange)
  while (exchange.answer === undefined) await nextTurn()
  return exchange
}

const headers = { 'content-type': 'application/x-www-form-urlencoded' }
/** Writes below /app as root, and lets the watches be told. */
async function write({ ask }: AuthCase, value: string): Promise<void> {
  await ask('PUT', '/v2/keys/app/x', { as: 'root:pw', body: `value=${value}`, headers })
  for (let turn = 0; turn < 3; turn += 1) await nextTurn()
}

async function createCase(): Promise<AuthCase> {
  const created = await createEnabledCase()
  for (const [path, body] of [
    ['/v2/auth/roles/app', '{"role":"app","permissions":{"kv":{"read":["/app/*"]}}}'],
    ['/v2/auth/users/bob', '{"user":"bob","password":"pw","roles":["app"]}'],
    ['/v2/auth/users/ann', '{"user":"ann","password":"pw","roles":["app"]}'],
  ] as const) {
    await created.ask('PUT', path, { as: 'root:pw', body })
  }
  return created
}

describe('a watch', () => {
  it.each([
    ['the user is removed', 'DELETE', '/v2/auth/users/bob', ''],
    ['the user has another password', 'PUT', '/v2/auth/users/bob', '{"user":"bob","password":"new"}'],
    ['the user loses the role', 'PUT', '/v2/auth/users/bob', '{"user":"bob","revoke":["app"]}'],
    ['the role loses the right', 'PUT', '/v2/auth/roles/app', '{"role":"app","revoke":{"kv":{"read":["/app/*"]}}}'],
    ['the role is removed', 'DELETE', '/v2/auth/roles/app', ''],
  ])('tells nothing more and ends when %s', async (_what, method, path, body) => {
    const created = await createCase()
    const [stream, poll] = [await watch(created, 'bob:pw'), await watch(created, 'bob:pw', '')]
    await created.ask(method, path, { as: 'root:pw', body })
    await write(created, 'secret')
    expect([stream.answer?.body, stream.isEnded]).toEqual(['', true])
    expect([poll.answer?.body, poll.isEnded]).toEqual(['', true])
  })

  it('goes on when the rights of others change', async () => {
    const created = await createCase()
    const stream = await watch(created, 'ann:pw')
    await created.ask('DELETE', '/v2/auth/users/bob', { as: 'root:pw' })
    await write(created, 'told')
    expect(stream.answer?.body).toContain('"value":"told"')
    expect(stream.isEnded).toBe(false)
  })

  it('of a guest ends when auth is enabled and guests may not read, and goes on when they may', async () => {
    const created = createAuthCase()
    const { ask } = created
    await ask('PUT', '/v2/auth/users/root', { body: '{"user":"root","password":"pw"}' })
    const [guest, withPassword] = [await watch(created), await watch(created, 'root:wrong')]
    await ask('PUT', '/v2/auth/enable')
    await write(created, 'first')
    expect(guest.answer?.body).toContain('"value":"first"')
    // Nobody has compared its password.
    expect([withPassword.answer?.body, withPassword.isEnded]).toEqual(['', true])
    await ask('PUT', '/v2/auth/roles/guest', {
      as: 'root:pw',
      body: '{"role":"guest","revoke":{"kv":{"read":["/*"]}}}',
    })
    await write(created, 'second')
    expect(guest.answer?.body).not.toContain('second')
    expect(guest.isEnded).toBe(true)
  })
})
