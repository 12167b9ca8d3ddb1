import {
  check,
  createAuthority,
  createCsr,
  createKey,
  createRevocationList,
  issueCertificate,
  PkiError,
  readCertificate,
  readCsr,
  readRevocationLists,
} from '@cluster/pki'
import { describeKey, isCrlIssuedBy, readCertificateRole } from '@cluster/pki/internal'
import { fuzz } from '@cluster/testing/support/fuzz'

const nameConstraints = { permitted: ['example.org', '10.0.0.0/8'], excluded: ['secret.example.org'] }
const root = await createAuthority({ subject: 'root', nameConstraints })
const holder = { subject: 'web', key: await createKey(), names: ['web.example.org', '10.0.0.1'] }
const seeds = [
  root.certificate,
  await issueCertificate(root, { ...holder, profile: 'member' }),
  await createCsr(holder),
  await createRevocationList(root, {
    revoked: [
      ['07', { reason: 'keyCompromise' }],
      ['ab', {}],
    ],
  }),
]

const readers: readonly ((der: Buffer) => string)[] = [
  (der) => {
    const certificate = readCertificate(der)
    const findings = check(certificate, { authorities: [root.certificate], purpose: 'server', name: '10.0.0.1' })
    return [
      describeKey(certificate.publicKey),
      readCertificateRole(certificate)?.role,
      ...findings.map(({ kind }) => kind),
    ].join()
  },
  (der) => describeKey(readCsr(der).publicKey),
  (der) => String(readRevocationLists(der).some((list) => isCrlIssuedBy(list, root.certificate))),
]

fuzz(import.meta.url, {
  examples: seeds.map(({ pem }) => Buffer.from(pem.replace(/-.*-/g, ''), 'base64').toString('latin1')),
  words: ['\x30\x00', '\x30\x80', '\x05\x00', '\x01\x01\xff', '\x06\x03\x55\x1d\x11', '\xa0\x00'],
  // Any input either parses or fails with a PkiError.
  check: (input) =>
    readers
      .map((read) => {
        try {
          return read(Buffer.from(input, 'latin1'))
        } catch (error) {
          if (error instanceof PkiError) return error.message.replace(/\d+|".*"/g, '')
          throw error
        }
      })
      .join('|'),
})
