import { check, createAuthority, createKey, issueCertificate, renderKey } from '@cluster/pki'

const authority = await createAuthority({ subject: 'example root' })

// For the server: its key stays with it, the certificate is for the names that clients dial.
const key = await createKey()
const certificate = await issueCertificate(authority, {
  profile: 'server',
  subject: 'core-01',
  key,
  names: ['core-01.example.org', '10.0.0.1'],
})
const files = { 'server.crt': certificate.pem, 'server.key': renderKey(key) }
console.log(Object.keys(files).join(', '))

// For whoever asks why a connection is refused.
const authorities = [authority.certificate]
console.log('10.0.0.1:', check(certificate, { authorities, purpose: 'server', name: '10.0.0.1' }).length, 'findings')
for (const { message, hint } of check(certificate, { authorities, purpose: 'server', name: 'core-02.example.org' })) {
  console.log(message)
  console.log('->', hint)
}
