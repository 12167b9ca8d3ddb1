import { execFileSync } from 'node:child_process'
import {
  appendFileSync,
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type Authority,
  type Certificate,
  check,
  createAuthority,
  createCsr,
  createIntermediate,
  createKey,
  issueCertificate,
  signCsr,
} from '@cluster/pki'
import { Depot } from '@cluster/pki/internal'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

let folder: string
let depot: Depot
beforeEach(() => {
  folder = join(mkdtempSync(join(tmpdir(), 'pki-')), 'depot')
  depot = new Depot(folder)
})
afterEach(() => rmSync(join(folder, '..'), { recursive: true }))

const refusedWith = (code: string): unknown => expect.objectContaining({ code })
const certificateFor = async (authority: Authority, subject: string): Promise<Certificate> =>
  issueCertificate(authority, { profile: 'client', subject, key: await createKey() })

describe('files', () => {
  it('have the names and modes of etcd-ca', async () => {
    const authority = await createAuthority({ subject: 'root' })
    await depot.createAuthority(authority)
    const key = await createKey()
    await depot.createRequest('core-01', await createCsr({ subject: 'core-01', key, names: ['10.0.0.1'] }), key)
    await depot.createCertificate(
      'core-01',
      await signCsr(authority, await depot.readRequest('core-01'), { profile: 'peer' }),
    )
    await depot.publishRevocationLists()
    const files = readdirSync(folder).map(
      (name) => `${(statSync(join(folder, name)).mode & 0o777).toString(8)} ${name}`,
    )
    expect(files.toSorted()).toEqual([
      '400 ca.crt.info',
      '400 ca.key',
      '440 core-01.host.key',
      '444 ca.crl',
      '444 ca.crt',
      '444 core-01.host.crt',
      '444 core-01.host.csr',
      '600 ca.journal',
    ])
    expect(statSync(folder).mode & 0o777).toBe(0o700)
  })

  it('are never overwritten', async () => {
    const authority = await createAuthority({ subject: 'root' })
    await depot.createAuthority(authority)
    await expect(depot.createAuthority(await createAuthority({ subject: 'other' }))).rejects.toThrowError(
      refusedWith('pki/exists'),
    )
    expect((await depot.readAuthority()).certificate.serial).toBe(authority.certificate.serial)
  })

  it.each([
    [0o440, 'ca.key'],
    [0o404, 'ca.key'],
    [0o666, 'ca.crt'],
  ])('with mode %o are not used: %s', async (mode, file) => {
    await depot.createAuthority(await createAuthority({ subject: 'root' }))
    chmodSync(join(folder, file), mode)
    await expect(depot.readAuthority()).rejects.toThrowError(refusedWith('pki/unsafe-mode'))
  })

  it('are not created if the parent directory is missing', async () => {
    const lost = new Depot(join(folder, 'a/b'))
    await expect(lost.createAuthority(await createAuthority({ subject: 'root' }))).rejects.toThrowError(
      refusedWith('pki/not-found'),
    )
  })

  it.each(['../ca', 'a/b', '.hidden', '', 'a\nb', '-x'])('are not named after %j', async (name) => {
    await expect(depot.readCertificate(name)).rejects.toThrowError(refusedWith('pki/invalid-name'))
  })
})

it('an authority comes back as it was, with its passphrase only', async () => {
  const root = await createAuthority({ subject: 'root' })
  const middle = await createIntermediate(root, { subject: 'issuing' })
  await depot.createAuthority(middle, 'secret')
  await expect(depot.readAuthority()).rejects.toThrowError(refusedWith('pki/wrong-passphrase'))
  const again = await depot.readAuthority('secret')
  expect(again.chain.map(({ serial }) => serial)).toEqual(middle.chain.map(({ serial }) => serial))
  const certificate = await certificateFor(again, 'ann')
  expect(
    check(certificate, { authorities: [root.certificate], intermediates: again.chain, purpose: 'client' }),
  ).toEqual([])
})

describe('revocation', () => {
  it('takes all certificates of a holder, also the ones before a renewal', async () => {
    const authority = await createAuthority({ subject: 'root' })
    await depot.createAuthority(authority)
    const [first, second, other] = await Promise.all(
      ['core-01', 'core-01', 'core-02'].map((name) => certificateFor(authority, name)),
    )
    if (first === undefined || second === undefined || other === undefined) throw new Error('three certificates')
    await depot.createCertificate('core-01', first)
    await depot.replaceCertificate('core-01', second)
    await depot.createCertificate('core-02', other)
    expect(await depot.revoke('core-01', 'keyCompromise')).toHaveLength(2)
    expect(await depot.revoke('core-01', 'superseded')).toEqual([])
    const revocationLists = await depot.publishRevocationLists()
    const kinds = [first, second, other].map((certificate) =>
      check(certificate, { authorities: [authority.certificate], revocationLists }).map(({ kind }) => kind),
    )
    expect(kinds).toEqual([['revoked'], ['revoked'], []])
    expect((await depot.list()).map(({ name, revocation }) => [name, revocation?.reason])).toEqual([
      ['core-01', 'keyCompromise'],
      ['core-02', undefined],
    ])
  })

  it('is complete when many publish at once', async () => {
    const authority = await createAuthority({ subject: 'root' })
    await depot.createAuthority(authority)
    const names = Array.from({ length: 12 }, (_, index) => `m${index}`)
    for (const name of names) await depot.createCertificate(name, await certificateFor(authority, name))
    await Promise.all(
      names.map(async (name) => {
        await depot.revoke(name, 'unspecified')
        await depot.publishRevocationLists()
      }),
    )
    const text = execFileSync('openssl', ['crl', '-in', join(folder, 'ca.crl'), '-noout', '-text'], {
      encoding: 'utf8',
    })
    expect(text.match(/Serial Number/g)).toHaveLength(12)
  })

  it('survives a line that a crash cut off, and refuses a damaged one', async () => {
    const authority = await createAuthority({ subject: 'root' })
    await depot.createAuthority(authority)
    await depot.createCertificate('one', await certificateFor(authority, 'one'))
    appendFileSync(join(folder, 'ca.journal'), '\n{"kind":"issu')
    await depot.createCertificate('two', await certificateFor(authority, 'two'))
    expect(await depot.revoke('two', 'unspecified')).toHaveLength(1)
    appendFileSync(join(folder, 'ca.journal'), '\n{"kind" "revoked"}')
    await expect(depot.publishRevocationLists()).rejects.toThrowError(refusedWith('pki/malformed'))
  })
})

it.each(['secret', ''])('a depot of etcd-ca is read, with the passphrase %j', async (passphrase) => {
  const subject = [
    ['C', 'USA'],
    ['O', 'etcd-ca'],
    ['OU', 'CA'],
  ] as const
  const { certificate, key } = await createAuthority({ subject, keyType: 'rsa-2048' })
  mkdirSync(folder)
  writeFileSync(join(folder, 'ca.crt'), certificate.pem)
  // Go's EncryptPEMBlock also encrypts with an empty passphrase.
  const encrypted = key.export({ type: 'pkcs1', format: 'pem', cipher: 'aes-256-cbc', passphrase })
  expect(encrypted).toContain('DEK-Info: AES-256-CBC')
  writeFileSync(join(folder, 'ca.key'), encrypted, { mode: 0o400 })
  const ann = await certificateFor(await depot.readAuthority(passphrase), 'ann')
  expect(check(ann, { authorities: [certificate], purpose: 'client' })).toEqual([])
})

describe('a CA rotation', () => {
  /** What a machine that has these trusted authorities thinks of a certificate. */
  const kindsFor = async (trusted: readonly Certificate[]): Promise<readonly string[]> =>
    check(await depot.readCertificate('core-01'), { authorities: trusted, purpose: 'client' }).map(({ kind }) => kind)

  beforeEach(async () => {
    const authority = await createAuthority({ subject: 'old root' })
    await depot.createAuthority(authority)
    await depot.createCertificate('core-01', await certificateFor(authority, 'core-01'))
  })

  it('keeps every certificate trusted at each step', async () => {
    const before = await depot.readTrusted()
    await depot.prepareRotation(await createAuthority({ subject: 'new root' }))
    const during = await depot.readTrusted()
    expect([await kindsFor(before), await kindsFor(during)]).toEqual([[], []])
    expect(await depot.reissueWithNextCa()).toEqual(['core-01'])
    expect(await depot.reissueWithNextCa()).toEqual([])
    expect(await kindsFor(during)).toEqual([])
    expect(await depot.publishRevocationLists()).toHaveLength(2)
    await depot.endRotation()
    const after = await depot.readTrusted()
    expect([await kindsFor(during), await kindsFor(after), await kindsFor(before)]).toEqual([
      [],
      [],
      ['unknown-authority'],
    ])
    expect(await depot.readRotation()).toBe('none')
  })

  it('can be resumed after a crash at any file', async () => {
    await depot.prepareRotation(await createAuthority({ subject: 'new root' }))
    const saved = join(folder, '../saved')
    cpSync(folder, saved, { recursive: true })
    const files = ['ca.old.key', 'ca.old.crt', 'ca.key', 'ca.crt']
    const sources = ['ca.key', 'ca.crt', 'ca.next.key', 'ca.next.crt']
    for (let done = 0; done <= files.length; done++) {
      rmSync(folder, { recursive: true })
      cpSync(saved, folder, { recursive: true })
      for (const [index, file] of files.slice(0, done).entries())
        cpSync(join(saved, sources[index] ?? ''), join(folder, file), { force: true })
      expect(await depot.reissueWithNextCa()).toEqual(['core-01'])
      expect((await depot.readAuthority()).certificate.subject).toEqual([['CN', 'new root']])
    }
  })

  it('refuses steps out of order', async () => {
    const refused = refusedWith('pki/not-allowed')
    await expect(depot.reissueWithNextCa()).rejects.toThrowError(refused)
    await expect(depot.endRotation()).rejects.toThrowError(refused)
    const next = await createAuthority({ subject: 'new root' })
    await depot.prepareRotation(next)
    await expect(depot.prepareRotation(next)).rejects.toThrowError(refused)
    await expect(depot.endRotation()).rejects.toThrowError(refused)
  })
})

it('a certificate of etcd-ca can still be revoked after it was renewed', async () => {
  const authority = await createAuthority({ subject: 'root' })
  await depot.createAuthority(authority)
  writeFileSync(join(folder, 'core-01.host.crt'), (await certificateFor(authority, 'core-01')).pem, { mode: 0o444 })
  await depot.replaceCertificate('core-01', await certificateFor(authority, 'core-01'))
  expect(await depot.revoke('core-01', 'unspecified')).toHaveLength(2)
})

it('a new authority has the passphrase of the old one', async () => {
  const old = await createAuthority({ subject: 'old root' })
  await depot.createAuthority(old)
  // Node encrypts with 2,048 iterations instead of 600,000, so an attempt to decrypt is cheap.
  const encrypted = old.key.export({ type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' })
  rmSync(join(folder, 'ca.key'))
  writeFileSync(join(folder, 'ca.key'), encrypted, { mode: 0o400 })
  await expect(depot.readAuthority('wrong')).rejects.toThrowError(refusedWith('pki/wrong-passphrase'))
  const next = await createAuthority({ subject: 'new root' })
  await expect(depot.prepareRotation(next, 'wrong')).rejects.toThrowError(refusedWith('pki/wrong-passphrase'))
})
