/** Single decisions of the CA and of a machine about certificates. lifecycle.test.ts runs their loops. */
import {
  type Authority,
  type Certificate,
  createAuthority,
  createKey,
  createRevocationList,
  issueCertificate,
  type RevocationList,
} from '@cluster/pki'
import { joinPem } from '@cluster/pki/internal'
import { assert } from '@cluster/prelude'
import { describe, expect, it } from 'vitest'
import { holdsUpRotation, planMachine, verifyReport } from '../src/authority-plan.ts'
import { issueInterim, issueRevocationLists } from '../src/issue.ts'
import type { Keyring } from '../src/keyring.ts'
import { emptyRecord, withCertificate, withoutKey } from '../src/ledger.ts'
import { applyTrustUpdate, type ParsedMachineCredentials, type TrustUpdate } from '../src/machine-trust.ts'
import type { MachineRecord } from '../src/records.ts'
import { parseReport, renderReport } from '../src/report.ts'
import { signStatement, verifyStatement } from '../src/signed-statement.ts'
import { signTrustBundle } from '../src/trust-bundle.ts'

const now = new Date('2030-01-01T12:00:00Z')
const dayMs = 86_400_000
const lifetimeMs = 30 * dayMs
const key = await createKey()
const oldCa = await createAuthority({ subject: 'old', now })
const newCa = await createAuthority({ subject: 'new', now })
const bothCas = [oldCa.certificate, newCa.certificate]

const options = { profile: 'agent', subject: 'a', names: ['10.0.0.2'], key, now, lifetimeMs } as const
const first = await issueCertificate(oldCa, options)
const renewed = await issueCertificate(oldCa, options)
const rotated = await issueCertificate(newCa, options)
const moved = await issueCertificate(oldCa, { ...options, names: ['10.0.0.3'] })
const promoted = await issueCertificate(oldCa, { ...options, profile: 'member' })
const ofPerson = await issueCertificate(oldCa, { ...options, profile: 'operator', names: [] })
const forged = await issueCertificate(await createAuthority({ subject: 'old', now }), options)
const ofOtherKey = await issueCertificate(oldCa, { ...options, key: await createKey() })
const ofOtherMachine = await issueCertificate(oldCa, { ...options, subject: 'b' })

const crlOf = (ca: Authority, ageMs = 0) =>
  createRevocationList(ca, { revoked: new Map(), lifetimeMs, now: new Date(+now - ageMs) })
const staleCrl = await crlOf(oldCa, 1000)
const oldCrl = await crlOf(oldCa)
const newCrl = await crlOf(newCa)

/** The ledger's record after these certificates were issued. */
const recordOf = (...certificates: readonly Certificate[]): MachineRecord =>
  certificates.reduce((record, certificate) => {
    const ca = (certificate === rotated ? newCa : oldCa).certificate
    return withCertificate(
      record,
      { role: 'agent', hostName: 'host', joinedAtMs: 0 },
      { certificate, ca, nowMs: +now, lifetimeMs },
    )
  }, emptyRecord)
const reportOf = (certificate: Certificate | undefined, authorities = bothCas) =>
  certificate && parseReport(renderReport({ certificate, authorities, revocationLists: [] }, 'host'))

describe('the CA', () => {
  function plan(
    record: MachineRecord | undefined,
    used?: Certificate,
    { signer = oldCa, afterMs = 0, isTaken = false } = {},
  ) {
    const report = reportOf(used)
    const verified = () => report && verifyReport('a', report, bothCas)
    return planMachine({
      record,
      report,
      verified,
      isTaken: () => isTaken,
      signer: signer.certificate,
      nowMs: +now + afterMs,
    })
  }
  const renewal = { kind: 'renew', from: first.pem }

  it('adds an unknown machine only with a certificate of the signing CA', () => {
    expect(plan(undefined, rotated, { signer: newCa })?.kind).toBe('import')
    expect(plan(undefined, first, { signer: newCa })).toBeUndefined()
  })

  it("records a known machine's certificate of the old CA, so that it can be revoked", () =>
    expect(plan(recordOf(first), renewed, { signer: newCa })?.kind).toBe('import'))

  it.each([
    ["the certificate of a person with the machine's name", ofPerson],
    ['a forged certificate', forged],
    ["another machine's certificate", ofOtherMachine],
  ])('ignores a report with %s', (_, certificate) => expect(plan(undefined, certificate)).toBeUndefined())

  it('does nothing for a revoked machine', () =>
    expect(plan(withoutKey(recordOf(first, renewed)), first, { afterMs: 25 * dayMs })).toBeUndefined())

  it('renews a certificate after two thirds of its lifetime', () => {
    expect(plan(recordOf(first), first, { afterMs: 20 * dayMs - 1 })).toBeUndefined()
    expect(plan(recordOf(first), first, { afterMs: 20 * dayMs })).toEqual(renewal)
  })

  it('renews a certificate when another CA signs', () =>
    expect(plan(recordOf(first), first, { signer: newCa })).toEqual(renewal))

  it('offers the latest certificate to a machine that reports an earlier one', () => {
    expect(plan(recordOf(first, renewed), first)).toEqual({ kind: 'offer', certificate: renewed.pem })
    expect(plan(recordOf(first, renewed))).toBeUndefined()
  })

  it('renews for the address that the machine uses', () => expect(plan(recordOf(first, moved), first)).toEqual(renewal))

  it('does not return an agent to an address that is taken, or whose certificate has expired', () => {
    expect(plan(recordOf(first, moved), first, { isTaken: true })).toEqual({ kind: 'offer', certificate: moved.pem })
    expect(plan(recordOf(first, moved), first, { afterMs: +first.notAfter - +now })).toEqual({
      kind: 'renew',
      from: moved.pem,
    })
  })

  it.each([
    ['a revoked key', ofOtherKey],
    ['a former role', promoted],
  ])('does not renew the certificate of %s for its other address', (_, certificate) =>
    expect(plan(recordOf(certificate, moved), certificate)).toEqual({ kind: 'offer', certificate: moved.pem }),
  )
})

describe('a rotation', () => {
  function waits(signer: Authority, report: ReturnType<typeof reportOf>, nowMs = +now): boolean {
    const { current } = recordOf(first, rotated, renewed)
    assert(current !== undefined, 'the machine has a key')
    return holdsUpRotation(current, report, { signer: signer.certificate, next: newCa.certificate }, nowMs)
  }

  it('waits until a machine trusts the new CA', () => {
    expect(waits(oldCa, reportOf(renewed, [oldCa.certificate]))).toBe(true)
    expect(waits(oldCa, reportOf(renewed))).toBe(false)
  })

  it('waits until a machine uses a certificate of the signing CA', () => {
    expect(waits(newCa, reportOf(first))).toBe(true)
    expect(waits(newCa, reportOf(rotated))).toBe(false)
  })

  it('waits for a machine without a report until its certificate expires', () => {
    expect(waits(oldCa, undefined, +renewed.notAfter - 1)).toBe(true)
    expect(waits(oldCa, undefined, +renewed.notAfter)).toBe(false)
  })
})

describe('a machine', () => {
  const before = { certificate: first, authorities: [oldCa.certificate], revocationLists: [oldCrl] }
  const rotating = { certificate: first, authorities: bothCas, revocationLists: [oldCrl, newCrl] }
  const serialAfter = (held: ParsedMachineCredentials, offered: Certificate, at = now) =>
    applyTrustUpdate(held, { certificate: offered.pem }, at).certificate.serial
  const casAfter = (held: ParsedMachineCredentials, update: TrustUpdate) =>
    joinPem(applyTrustUpdate(held, update, now).authorities)

  it('takes a renewed certificate, unless it has expired', () => {
    expect(serialAfter(before, renewed)).toBe(renewed.serial)
    expect(serialAfter(before, renewed, new Date(+now + 31 * dayMs))).toBe(first.serial)
  })

  it.each([
    ['for another key', ofOtherKey],
    ['for another address', moved],
    ['for another role', promoted],
    ['for another machine', ofOtherMachine],
    ['with a forged signature', forged],
  ])('refuses a certificate %s', (_, offered) => expect(serialAfter(before, offered)).toBe(first.serial))

  it('does not go back to a certificate of the old CA during a rotation', () =>
    expect(serialAfter({ ...rotating, certificate: rotated }, renewed)).toBe(rotated.serial))

  it('trusts a new CA only with its CRL and the signature of the old one', () => {
    const update = { trustBundle: signTrustBundle(bothCas, oldCa.key), revocationLists: newCrl.pem }
    expect(casAfter(before, update)).toBe(joinPem(bothCas))
    expect(casAfter(before, { ...update, revocationLists: undefined })).toBe(oldCa.certificate.pem)
    expect(casAfter(before, { ...update, trustBundle: signTrustBundle(bothCas, newCa.key) })).toBe(
      oldCa.certificate.pem,
    )
  })

  it('drops the old CA only when it has a certificate of the new one', () => {
    const trustBundle = signTrustBundle([newCa.certificate], newCa.key)
    expect(casAfter(rotating, { trustBundle })).toBe(joinPem(bothCas))
    expect(casAfter(rotating, { trustBundle, certificate: rotated.pem })).toBe(newCa.certificate.pem)
  })

  it('does not let the key of the old CA undo a rotation', () =>
    expect(casAfter(rotating, { trustBundle: signTrustBundle([oldCa.certificate], oldCa.key) })).toBe(joinPem(bothCas)))

  it.each([
    ['takes a newer CRL', staleCrl, oldCrl, oldCrl],
    ['ignores a replayed CRL', oldCrl, staleCrl, oldCrl],
    ['ignores the CRL of a CA that it does not trust', staleCrl, newCrl, staleCrl],
  ])('%s', (_, held, offered, expected) => {
    const after = applyTrustUpdate({ ...before, revocationLists: [held] }, { revocationLists: offered.pem }, now)
    expect(joinPem(after.revocationLists)).toBe(expected.pem)
  })
})

describe('a revocation', () => {
  const keyring: Keyring = { authorities: [oldCa, newCa], signer: newCa, trustBundle: undefined, backupKey: '' }
  const revoke = (certificates: readonly Certificate[], known: readonly RevocationList[] = [], nowMs = +now) =>
    issueRevocationLists(keyring, withoutKey(recordOf(...certificates)).revoked, known, nowMs)
  const serialsIn = (lists: readonly RevocationList[]) => lists.map(({ revoked }) => new Set(revoked.keys()))
  const serialsOf = (...certificates: readonly Certificate[]) => new Set(certificates.map(({ serial }) => serial))

  it('lists every valid certificate, each on the CRL of its own CA', async () =>
    expect(serialsIn(await revoke([first, renewed, moved, promoted, rotated]))).toEqual([
      serialsOf(first, renewed, moved, promoted),
      serialsOf(rotated),
    ]))

  it.each([
    ['after its expiry', undefined],
    ['for a new address', '10.0.0.9'],
  ])('covers the certificate that a member gives itself %s, also during a rotation', async (_, address) => {
    const interim = await issueInterim(keyring, promoted, { nowMs: +now + 40 * dayMs, lifetimeMs }, address)
    expect(interim).toMatchObject({ serial: promoted.serial, issuer: promoted.issuer })
  })

  it('of a successor leaves its predecessor revoked', () => {
    const { revoked, revokedKeyIds } = withoutKey(recordOf(first, ofOtherKey))
    expect(revoked).toMatchObject([{ serial: first.serial }, { serial: ofOtherKey.serial }])
    expect(revokedKeyIds).toHaveLength(2)
  })

  it('keeps the entries of an earlier CRL that a restored ledger lacks', async () =>
    expect(serialsIn(await revoke([moved], await revoke([first])))[0]).toEqual(serialsOf(first, moved)))

  it('replaces a CRL that was issued with a clock that was ahead', async () => {
    const ahead = await revoke([], [], +now + dayMs)
    const held = { certificate: first, authorities: bothCas, revocationLists: ahead }
    const after = applyTrustUpdate(held, { revocationLists: joinPem(await revoke([moved], ahead)) }, now)
    expect(serialsIn(after.revocationLists)[0]).toEqual(serialsOf(moved))
  })

  it('gives CRLs that last as long as their CAs', async () =>
    expect((await revoke([first])).map(({ nextUpdate }) => nextUpdate)).toEqual(
      bothCas.map(({ notAfter }) => notAfter),
    ))
})

it('a record keeps the last three expired certificates, because the clock may be wrong', () => {
  const late = { certificate: rotated, ca: newCa.certificate, nowMs: +now + 40 * dayMs, lifetimeMs }
  const record = withCertificate(
    recordOf(first, renewed, moved, promoted),
    { role: 'agent', hostName: 'host', joinedAtMs: 0 },
    late,
  )
  expect(withoutKey(record).revoked).toMatchObject(
    [renewed, moved, promoted, rotated].map(({ serial }) => ({ serial })),
  )
})

describe.each([
  ['old', first, oldCa],
  ['new', rotated, newCa],
])('during a rotation, a statement with a certificate of the %s CA', (_, certificate, ca) => {
  const own = { certificate, authorities: bothCas, revocationLists: [oldCrl, newCrl], links: [] }
  const statement = signStatement('text', own, key)

  it('is trusted only until that CA revokes the certificate', async () => {
    const crl = await createRevocationList(ca, { revoked: [certificate], now })
    const revocationLists = ca === oldCa ? [crl, newCrl] : [oldCrl, crl]
    expect(verifyStatement(statement, own)).toEqual({ machine: 'a', isMember: false, isTrusted: true })
    expect(verifyStatement(statement, { ...own, revocationLists })?.isTrusted).toBe(false)
  })

  it.each([
    ['another text', { text: 'other' }],
    ['the certificate of another key', { certificate: ofOtherKey.pem }],
    ['the certificate of a person', { certificate: ofPerson.pem }],
    ['a forged certificate', { certificate: forged.pem }],
  ])('has no signer with %s', (_, change) => expect(verifyStatement({ ...statement, ...change }, own)).toBeUndefined())
})
