import { once } from 'node:events'
import { connect, createServer } from 'node:tls'
import {
  type Authority,
  createAuthority,
  createIntermediate,
  createKey,
  createRevocationList,
  issueCertificate,
  tlsOptionsOf,
} from '@cluster/pki'
import { freePort } from '@cluster/testing/support/free-port'
import { expectReadmeExample } from '@cluster/testing/support/readme-example'
import { expect, it, onTestFinished, vi } from 'vitest'

it('the example in the README runs and prints what the README says', () => expectReadmeExample(import.meta.url))

it('the example with a TLS server runs and prints what the README says', async () => {
  vi.stubEnv('PORT', String(await freePort()))
  await expectReadmeExample(import.meta.url, 'readme-tls-example.ts')
})

it.each(['root', 'intermediate'])('tlsOptionsOf accepts only unrevoked clients (%s CA)', async (kind) => {
  const root = await createAuthority({ subject: 'root' })
  const authority = kind === 'root' ? root : await createIntermediate(root, { subject: 'issuing' })
  const key = await createKey()
  const issue = (subject: string, by: Authority = authority) =>
    issueCertificate(by, { profile: 'peer', subject, names: ['127.0.0.1'], key })
  const [own, revoked] = [await issue('own'), await issue('revoked')]
  const foreign = await issue('foreign', await createAuthority({ subject: 'other' }))
  const list = await createRevocationList(authority, { revoked: [[revoked.serial, {}]] })
  const trust = { root: root.certificate, revocationLists: [list] }
  if (kind === 'intermediate') {
    expect(() => tlsOptionsOf(authority, own, key, { revocationLists: [list] })).toThrow('CN=issuing is not a root')
    expect(() => tlsOptionsOf(authority, own, key, trust)).toThrow('no revocation list of CN=root')
    trust.revocationLists.push(await createRevocationList(root))
  }
  const port = await freePort()
  const server = createServer(tlsOptionsOf(authority, own, key, trust), (socket) => socket.end('hello'))
  await once(server.listen(port, '127.0.0.1'), 'listening')
  const isServed = (options: object): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = connect(port, '127.0.0.1', options).on('data', () => resolve(true))
      for (const event of ['error', 'close']) socket.on(event, () => resolve(false))
    })
  const clients = [own, revoked, foreign].map((certificate) => tlsOptionsOf(authority, certificate, key))
  const served = await Promise.all([...clients, { ca: clients[0]?.ca }].map(isServed))
  server.close()
  expect(served).toEqual([true, false, false, false])
  expect(() => tlsOptionsOf(authority, own, root.key)).toThrow('not the private key of CN=own')
})

it('tlsOptionsOf refuses revocation lists under Deno, which would ignore them', async () => {
  const [authority, key] = [await createAuthority({ subject: 'root' }), await createKey()]
  const own = await issueCertificate(authority, { profile: 'client', subject: 'own', key })
  const revocationLists = [await createRevocationList(authority)]
  process.versions['deno'] = '2.9.6'
  onTestFinished(() => void Reflect.deleteProperty(process.versions, 'deno'))
  expect(() => tlsOptionsOf(authority, own, key, { revocationLists })).toThrow('Deno ignores')
})

it('the example of a revocation prints what the README says', () =>
  expectReadmeExample(import.meta.url, 'readme-revoke-example.ts'))
