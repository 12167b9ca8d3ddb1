import { type Authority, createAuthority, createKey, createRevocationList, issueCertificate } from '@cluster/pki'
import { joinPem } from '@cluster/pki/internal'
import { expect, it } from 'vitest'
import { applyTrustUpdate } from './machine-trust.ts'
import { signTrustBundle } from './trust-bundle.ts'

const now = new Date('2030-01-01T12:00:00Z')
const key = await createKey()
const old = await createAuthority({ subject: 'old', now })
const next = await createAuthority({ subject: 'next', now })
const forged = await createAuthority({ subject: 'old', now })
const issuedBy = (ca: Authority) =>
  issueCertificate(ca, { profile: 'agent', subject: 'a', names: ['10.0.0.2'], key, now })
const crlOf = (ca: Authority, laterMs = 0) =>
  createRevocationList(ca, { revoked: new Map(), now: new Date(+now + laterMs) })
/** A machine during a rotation. */
const held = {
  certificate: await issuedBy(old),
  authorities: [old.certificate, next.certificate],
  revocationLists: [await crlOf(old), await crlOf(next)],
}

it('a CRL is replaced only by a newer one of the same CA', async () => {
  const after = ({ pem }: { readonly pem: string }) =>
    joinPem(applyTrustUpdate(held, { revocationLists: pem }, now).revocationLists)
  expect(after(await crlOf(old, -1000))).toBe(joinPem(held.revocationLists))
  expect(after(await crlOf(forged, 1000))).toBe(joinPem(held.revocationLists))
  const newer = await crlOf(old, 1000)
  expect(after(newer)).toContain(newer.pem)
})

it.each([
  ['the old CA', old],
  ['a stranger', forged],
])('the key of %s cannot call off a rotation', (_, signer) => {
  const trustBundle = signTrustBundle([old.certificate], signer.key)
  expect(joinPem(applyTrustUpdate(held, { trustBundle }, now).authorities)).toBe(joinPem(held.authorities))
})

it('a machine does not go back to a certificate of the old CA', async () => {
  const { pem } = await issuedBy(next)
  const renewed = applyTrustUpdate(held, { certificate: pem }, now)
  expect(applyTrustUpdate(renewed, { certificate: held.certificate.pem }, now).certificate.pem).toBe(pem)
})
