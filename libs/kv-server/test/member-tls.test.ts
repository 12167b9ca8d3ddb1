/** `openStore` with `tls`, and certificates as a user of `@cluster/pki` issues them. */
import { get, type RequestOptions } from 'node:https'
import {
  type Authority,
  createAuthority,
  createKey,
  createRevocationList,
  issueCertificate,
  issueClientCertificate,
  issueServerCertificate,
  type RevocationList,
  readCertificate,
  tlsOptionsOf,
} from '@cluster/pki'
import { expect, it } from 'vitest'
import { prepareStores } from './three-stores.ts'

const authority = await createAuthority({ subject: 'store' })

async function issuePeer(issuer: Authority, subject: string, revocationLists: readonly RevocationList[] = []) {
  const key = await createKey()
  const certificate = await issueCertificate(issuer, { profile: 'peer', subject, key, names: ['127.0.0.1'] })
  return tlsOptionsOf(issuer, certificate, key, { revocationLists })
}

const isServed = (url: string, tls: RequestOptions): Promise<boolean> =>
  new Promise((resolve) => {
    const request = get(`${url}/members`, { ...tls, agent: false }, (response) =>
      resolve(response.resume().statusCode === 200),
    )
    request.on('error', () => resolve(false))
  })

it('members replicate over TLS, and their ports serve only the members of their CA', async () => {
  await using stores = await prepareStores()
  const urlOf = (id: string): string => `https://127.0.0.1:${stores.links.listenOf(id).port}`
  const members = { a: urlOf('a'), b: urlOf('b'), c: urlOf('c') }
  const revoked = await issuePeer(authority, 'e')
  const list = await createRevocationList(authority, { revoked: [readCertificate(revoked.cert)] })
  const open = async (id: string) => await stores.open(id, { members, tls: await issuePeer(authority, id, [list]) })
  const [a, ...others] = await Promise.all([open('a'), open('b'), open('c')])
  await a.put('/key', 'value')
  for (const store of others) expect(await store.get('/key')).toMatchObject({ value: 'value' })

  const ca = authority.certificate.pem
  expect({
    member: await isServed(members.a, await issuePeer(authority, 'd')),
    client: await isServed(members.a, await issueClientCertificate(authority, { subject: 'ann', role: 'reader' })),
    stranger: await isServed(members.a, { ...(await issuePeer(await createAuthority({ subject: 'store' }), 'b')), ca }),
    revoked: await isServed(members.a, revoked),
    anonymous: await isServed(members.a, { ca }),
  }).toEqual({ member: true, client: false, stranger: false, revoked: false, anonymous: false })
})

it('refuses a certificate that is only for a server or only for a client', async () => {
  await using stores = await prepareStores()
  const members = { a: `https://127.0.0.1:${stores.links.listenOf('a').port}` }
  const server = await issueServerCertificate(authority, { names: ['127.0.0.1'] })
  for (const tls of [server, await issueClientCertificate(authority, { subject: 'a' })]) {
    const error = { code: 'replica/invalid-member', hint: expect.stringContaining("profile: 'peer'") }
    await expect(stores.open('a', { members, tls })).rejects.toMatchObject(error)
  }
})
