import * as pki from '@cluster/pki'
import { expect, it } from 'vitest'

const authority = await pki.createAuthority({ subject: 'root' })
const { certificate, key } = authority
const request = await pki.createCsr({ subject: 'ann', key })

const cases: [keyof typeof pki, string, ...unknown[]][] = [
  ['createAuthority', 'options'],
  ['createAuthority', 'options.subject', { commonName: 'root' }],
  ['createAuthority', 'options.subject', { subject: { CN: 'root' } }],
  ['createAuthority', 'options.lifetimeMs', { subject: 'root', lifetimeMs: '1y' }],
  ['createIntermediate', 'parent', certificate, { subject: 'issuing' }],
  ['issueServerCertificate', 'authority', Promise.resolve(authority), { names: ['localhost'] }],
  ['issueServerCertificate', 'options.names', authority, { names: 'localhost' }],
  ['issueServerCertificate', 'options.hosts', authority, { hosts: ['localhost'] }],
  ['issueClientCertificate', 'options', authority, 'ann'],
  ['issueClientCertificate', 'options.role', authority, { subject: 'ann', role: ['reader'] }],
  ['issueClientCertificate', 'options.roles', authority, { subject: 'ann', roles: ['reader'] }],
  ['issueCertificate', 'options.profile', authority, { profile: 'user', subject: 'ann', key }],
  ['issueCertificate', 'options.key', authority, { profile: 'client', subject: 'ann', key: pki.renderKey(key) }],
  ['renewCertificate', 'old', authority, certificate.pem],
  ['readPeer', 'socket', { socket: {} }],
  ['renderAuthority', 'authority', certificate],
  ['renderAuthority', 'passphrase', authority, { passphrase: 'secret' }],
  ['renderAuthority', 'passphrase', authority, ''],
  ['readAuthority', 'pem', { cert: certificate.pem }],
  ['createRevocationList', 'options', authority, [certificate]],
  ['createRevocationList', 'options.revoked', authority, { revoked: certificate }],
  ['createRevocationList', 'options.revoked[0]', authority, { revoked: ['bob'] }],
  ['createRevocationList', 'options.revoked[0][1].reason', authority, { revoked: [['07', { reason: 'stolen' }]] }],
  ['createRevocationList', 'options.revoked[0]', authority, { revoked: [String(BigInt(`0x${certificate.serial}`))] }],
  ['createRevocationList', 'options.revoked[0]', authority, { revoked: ['7f'.repeat(32)] }],
  ['readRevocationLists', 'data', {}],
  ['readCertificate', 'data', certificate],
  ['check', 'certificate', certificate.pem, { authorities: [certificate] }],
  ['check', 'options.authorities[0]', certificate, { authorities: [authority] }],
  ['createKey', 'type', 'rsa'],
  ['readKey', 'pem', key],
  ['renderKey', 'key', certificate.publicKey],
  ['renderKey', 'passphrase', key, Buffer.alloc(0)],
  ['createCsr', 'options.key', { subject: 'ann' }],
  ['readCsr', 'data', request],
  ['signCsr', 'request', authority, request.pem, { profile: 'client' }],
  ['signCsr', 'options', authority, request],
  ['tlsOptionsOf', 'key', authority, certificate],
]

const functions = { ...pki }

it.each(cases)('%s names a wrong %s', async (name, argument, ...values) => {
  const error: unknown = await (async () => Reflect.apply(functions[name], undefined, values))().catch(
    (thrown) => thrown,
  )
  const found = pki.isPkiError(error) && [error.code, error.message.split(' ')[0]]
  expect(found).toEqual(['pki/invalid-argument', argument])
})

it('has a case for every public function', () => {
  expect(new Set([...cases.map(([name]) => name), 'isPkiError', 'PkiError'])).toEqual(new Set(Object.keys(pki)))
})
