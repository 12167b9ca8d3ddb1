import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { connect, createServer, type TlsOptions } from 'node:tls'
import {
  createAuthority,
  createCsr,
  createIntermediate,
  createKey,
  createRevocationList,
  issueCertificate,
  issueClientCertificate,
  issueServerCertificate,
  readAuthority,
  readCertificate,
  readPeer,
  renderAuthority,
  signCsr,
  tlsOptionsOf,
} from '@cluster/pki'
import { readCertificateRole } from '@cluster/pki/internal'
import { freePort } from '@cluster/testing/support/free-port'
import { expect, it } from 'vitest'

const root = await createAuthority({ subject: 'root' })
const other = await createAuthority({ subject: 'root' })
const names = ['127.0.0.1']
const web = await issueServerCertificate(root, { names })

/** The name and the role that a server reads from this client; empty if the handshake fails. */
async function seenBy(options: TlsOptions, client: object): Promise<string> {
  const server = createServer(options, (socket) => {
    const peer = readPeer(socket)
    socket.end(peer === undefined ? 'unverified' : `${peer.name}/${peer.role}`)
  })
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  const answer = await text(connect(port, '127.0.0.1', client)).catch(() => '')
  await once(server.close(), 'close')
  return answer
}

it.each(['reader', 'operator:web@*', 'a, URI:urn:cluster:role:admin', undefined])(
  'carries the role %s',
  async (role) => {
    const ann = await issueClientCertificate(root, { subject: 'ann', role })
    expect(await seenBy(web, ann)).toBe(`ann/${role}`)
  },
)

it('reads no peer from a certificate that TLS has not verified', async () => {
  const forged = { ...(await issueClientCertificate(other, { subject: 'eve', role: 'admin' })), ca: web.ca }
  expect(await seenBy(web, forged)).toBe('')
  expect(await seenBy({ ...web, rejectUnauthorized: false }, forged)).toBe('unverified')
  expect(await seenBy({ ...web, requestCert: false }, { ca: web.ca })).toBe('unverified')
  expect(readPeer(new Socket())).toBeUndefined()
})

it('lets no client change its certificate by a renegotiation', async () => {
  const ann = await issueClientCertificate(root, { subject: 'ann', role: 'reader' })
  const server = createServer(web, (socket) => socket.on('error', () => undefined).resume())
  const port = await freePort()
  await once(server.listen(port, '127.0.0.1'), 'listening')
  const client = connect(port, '127.0.0.1', { ...ann, maxVersion: 'TLSv1.2', secureOptions: 0 })
  await once(client, 'secureConnect')
  const outcome = await new Promise((resolve) => client.on('error', resolve).resume().renegotiate({}, resolve))
  client.destroy()
  await once(server.close(), 'close')
  expect(outcome).toMatchObject({ code: 'ERR_SSL_NO_RENEGOTIATION' })
})

it('reads no peer after a renegotiation whose certificate has failed the verification', async () => {
  const { raw } = new X509Certificate((await issueClientCertificate(other, { subject: 'eve', role: 'admin' })).cert)
  const socket = { address: () => ({}), authorized: true, getPeerCertificate: () => ({ raw }) }
  const roleWith = (authorizationError: string | null) => readPeer(Object.assign(socket, { authorizationError }))?.role
  expect([roleWith(null), roleWith('CERT_SIGNATURE_FAILURE')]).toEqual(['admin', undefined])
})

it("keeps an application's roles apart from a cluster's, and takes none from a request", async () => {
  const member = await issueClientCertificate(root, { subject: 'ann', role: 'member' })
  expect(readCertificateRole(readCertificate(member.cert))).toBeUndefined()
  const key = await createKey()
  const operator = await issueCertificate(root, { profile: 'operator', subject: 'ann', key })
  expect(await seenBy(web, tlsOptionsOf(root, operator, key))).toBe('ann/undefined')
  await expect(createCsr({ subject: 'ann', key, names: ['urn:cluster:role:admin'] })).rejects.toThrow('neither')
  const asked = {
    ...(await createCsr({ subject: 'ann', key })),
    names: [{ kind: 'uri', value: 'urn:cluster:role:admin' }],
  } as const
  const signed = await signCsr(root, asked, { profile: 'peer', names, role: 'reader' })
  expect(await seenBy(web, tlsOptionsOf(root, signed, key))).toBe('ann/reader')
})

it.each(['root', 'intermediate'])('a %s CA that was saved and read again issues for the same servers', async (kind) => {
  const authority = kind === 'root' ? root : await createIntermediate(root, { subject: 'issuing' })
  const read = await readAuthority(Buffer.from(renderAuthority(authority)))
  expect(read.chain.map(({ pem }) => pem)).toEqual(authority.chain.map(({ pem }) => pem))
  const server = await issueServerCertificate(authority, { names })
  expect(await seenBy(server, await issueClientCertificate(read, { subject: 'ann' }))).toBe('ann/undefined')
})

it("does not read a server's certificate and key as an authority", async () => {
  await expect(readAuthority(web.cert + web.key)).rejects.toMatchObject({ code: 'pki/not-allowed' })
})

it('revokes a certificate in each of its forms, but none of another authority', async () => {
  const bob = await issueClientCertificate(root, { subject: 'bob' })
  const parsed = readCertificate(bob.cert)
  const printed = parsed.serial.toUpperCase().replace(/..(?!$)/g, '$&:')
  for (const form of [bob, bob.cert, parsed, parsed.serial, printed]) {
    const list = await createRevocationList(root, { revoked: [form, [form, { reason: 'superseded' }]] })
    expect([...list.revoked]).toMatchObject([[parsed.serial, { reason: 'superseded' }]])
  }
  const { pem } = await createRevocationList(root, { revoked: [bob] })
  expect(await seenBy({ ...web, crl: pem }, bob)).toBe('')
  expect(await seenBy({ ...web, crl: pem }, await issueClientCertificate(root, { subject: 'ann' }))).toBe(
    'ann/undefined',
  )
  await expect(createRevocationList(other, { revoked: [bob] })).rejects.toMatchObject({ code: 'pki/not-allowed' })
})
