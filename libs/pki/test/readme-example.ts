import {
  check,
  createAuthority,
  createCsr,
  createIntermediate,
  createKey,
  issueCertificate,
  readCsr,
  readKey,
  renderKey,
  renewCertificate,
  signCsr,
  tlsOptionsOf,
} from '@cluster/pki'

// With an intermediate, the key of the root can stay offline.
const root = await createAuthority({ subject: 'example root' })
const issuing = await createIntermediate(root, { subject: 'example issuing' })

// The server keeps its key, and sends only a request.
const keyFile = renderKey(await createKey('ecdsa-p384'))
const key = await readKey(keyFile)
const { pem } = await createCsr({ subject: 'core-01', key, names: ['core-01.example.org', '10.0.0.1'] })
const certificate = await renewCertificate(issuing, await signCsr(issuing, readCsr(pem), { profile: 'server' }))
console.log(
  `${certificate.subject} < ${certificate.issuer}:`,
  Object.keys(tlsOptionsOf(issuing, certificate, key)).join(),
)

// A peer is both a server and a client.
const names = ['db.example.org']
const db = await issueCertificate(issuing, {
  profile: 'peer',
  subject: 'db',
  role: 'writer',
  names,
  key: await createKey(),
})

const trust = { authorities: [root.certificate], intermediates: issuing.chain }
for (const { message, hint } of check(db, { ...trust, purpose: 'server', name: 'web.example.org' })) {
  console.log(message)
  console.log('->', hint)
}
