import {
  check,
  createAuthority,
  createRevocationList,
  isPkiError,
  issueClientCertificate,
  readAuthority,
  readCertificate,
  readRevocationLists,
  renderAuthority,
} from '@cluster/pki'

// One text with the certificate and the private key. The passphrase is optional.
const saved = renderAuthority(await createAuthority({ subject: 'example root' }), 'a long passphrase')
const authority = await readAuthority(saved, 'a long passphrase')

const bob = await issueClientCertificate(authority, { subject: 'bob', lifetimeMs: 30 * 86_400_000 })
const { pem } = await createRevocationList(authority, { revoked: [bob] })

const trust = { authorities: [authority.certificate], revocationLists: readRevocationLists(pem) }
for (const { severity, kind } of check(readCertificate(bob.cert), trust)) console.log(severity, kind)

try {
  await readAuthority(saved, 'a guess')
} catch (error) {
  if (isPkiError(error)) console.log(error.code)
}
