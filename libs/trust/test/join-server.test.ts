import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { HttpRequest } from '@cluster/http'
import { createCsr, createKey, readCertificate, readCertificateRole } from '@cluster/pki'
import { createJoinHandler, readJoinToken, type TrustAuditEntry } from '@cluster/trust'
import { createClusterAuthority } from '@cluster/trust/files'
import { afterAll, beforeAll, expect, it } from 'vitest'

const machine = '1a000000000000000000000000000001'
const store = ['https://10.0.0.11:2379'] as const

let folder = ''
let ask: (body: object, change?: Partial<HttpRequest>) => Promise<{ status: number; text: string }>
let secret = ''
let request = ''
const audited: TrustAuditEntry[] = []
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'join-port-'))
  const authority = await createClusterAuthority(join(folder, 'authority'))
  secret = readJoinToken(authority.createToken('https://10.0.0.11:2381', 60_000)).secret
  request = (await createCsr({ subject: 'root', key: await createKey(), names: ['10.0.0.11'] })).pem
  const storage = { read: async (part: string) => `the ${part}` }
  const answer = createJoinHandler({
    authority,
    storage,
    store,
    lifetimeMs: 60_000,
    audit: (entry) => void audited.push(entry),
  })
  ask = async (body, change = {}) => {
    const given = {
      method: 'POST',
      path: '/join',
      target: '/join',
      query: new URLSearchParams(),
      headers: [],
      body: (async function* () {
        yield new TextEncoder().encode(JSON.stringify(body))
      })(),
      peer: { kind: 'tcp', address: '::ffff:10.0.0.12', port: 1 },
      signal: new AbortController().signal,
      ...change,
    } as const
    const { status, body: text } = await answer(given)
    return { status, text: String(text) }
  }
})
afterAll(() => rm(folder, { recursive: true }))

it('gives a certificate for the address that the machine has, whatever it asks for', async () => {
  const { status, text } = await ask({ machine, secret, request })
  const answer = JSON.parse(text)
  const certificate = readCertificate(answer.certificate)
  expect([status, answer.address, answer.store, readCertificateRole(certificate)?.holder]).toEqual([
    200,
    '10.0.0.12',
    store,
    machine,
  ])
  expect(certificate.extensions.subjectAltName.map(({ value }) => value)).toEqual([
    '10.0.0.12',
    `cluster:agent:${machine}`,
  ])
  expect(audited.at(-1)).toMatchObject({ user: `machine ${machine}`, address: '10.0.0.12', status: 200 })
})

it.each([
  ['a wrong token', () => ({ machine, secret: secret.replace(/.$/, ''), request }), {}, 403],
  ['no token', () => ({ machine, request }), {}, 403],
  ['a request that is none', () => ({ machine, secret, request: 'x' }), {}, 403],
  ['no machine', () => ({ secret, request }), {}, 400],
  ['another type', () => ({ machine: [machine], secret, request }), {}, 400],
  ['another path', () => ({ machine, secret, request }), { path: '/fleet/v1/units' }, 404],
  ['another method', () => ({ machine, secret, request }), { method: 'GET' }, 404],
])('refuses %s', async (_, body, change, status) => {
  const answer = await ask(body(), change)
  expect(answer.status).toBe(status)
  expect(JSON.stringify(audited)).not.toContain(secret.slice(-43))
})
