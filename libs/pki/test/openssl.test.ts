import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type Authority,
  check,
  createAuthority,
  createCsr,
  createIntermediate,
  createKey,
  createRevocationList,
  issueCertificate,
  type KeyType,
  type ProfileName,
  readCertificate,
  readCsr,
  readKey,
  readRevocationLists,
  renderKey,
  signCsr,
} from '@cluster/pki'
import { encodePkcs12, readCertificates, renderChain } from '@cluster/pki/internal'
import { unusualChains } from '@cluster/testing/support/openssl-chains'
import { sampleOf } from '@cluster/testing/support/sample-size'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { anyCertificate, anyNames } from './any-certificate.ts'

let folder: string
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'pki-'))
  // An RSA key is slow to generate, so OpenSSL's requests and key files share this one.
  openssl('genpkey', '-algorithm', 'RSA', '-out', 'rsa.key')
})
afterAll(() => rmSync(folder, { recursive: true }))

const file = (name: string, text = ''): string => {
  const path = join(folder, name)
  if (text !== '') writeFileSync(path, text)
  return path
}
const openssl = (...args: readonly string[]): string =>
  execFileSync('openssl', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'], cwd: folder })
/** What `openssl verify` says, with its reason if it refuses. */
const verdict = (...args: readonly string[]): string => {
  const { stdout, stderr } = spawnSync('openssl', ['verify', '-x509_strict', ...args], {
    encoding: 'utf8',
    cwd: folder,
  })
  return `${stdout}${stderr}`
}

describe('OpenSSL accepts what is issued here', () => {
  const names = ['core-01.example.org', '*.web.example.org', '10.0.0.1', 'fd00::1']

  it.each<[ProfileName, KeyType, string]>([
    ['server', 'ecdsa-p256', 'sslserver'],
    ['server', 'rsa-2048', 'sslserver'],
    ['peer', 'ecdsa-p384', 'sslserver'],
    ['peer', 'ecdsa-p256', 'sslclient'],
    ['client', 'ed25519', 'sslclient'],
    ['agent', 'ecdsa-p256', 'sslclient'],
    ['operator', 'ecdsa-p256', 'sslclient'],
  ])('a %s with an %s key, as %s', async (profile, keyType, purpose) => {
    const root = await createAuthority({ subject: 'example root' })
    const middle = await createIntermediate(root, {
      subject: [
        ['O', 'example'],
        ['CN', 'example issuing'],
      ],
    })
    const isServer = profile === 'server' || profile === 'peer'
    const certificate = await issueCertificate(middle, {
      profile,
      subject: 'core-01',
      key: await createKey(keyType),
      names: isServer ? names : [],
    })
    const ca = file('ca.crt', root.certificate.pem)
    const chain = file('chain.crt', renderChain(certificate, middle))
    const said = verdict('-CAfile', ca, '-untrusted', chain, '-purpose', purpose, chain)
    expect(said).toBe(`${chain}: OK\n`)
    const asName = verdict('-CAfile', ca, '-untrusted', chain, '-verify_ip', 'fd00:0::1', chain)
    expect(asName.endsWith(': OK\n')).toBe(isServer)
  })

  it('a root with an RSA key, for clients that know nothing newer', async () => {
    const root = await createAuthority({ subject: 'old root', keyType: 'rsa-2048' })
    const ca = file('ca.crt', root.certificate.pem)
    expect(verdict('-CAfile', ca, ca)).toBe(`${ca}: OK\n`)
    expect(openssl('x509', '-in', ca, '-noout', '-text')).toContain('sha256WithRSAEncryption')
  })

  it('a revocation list, and refuses the certificate in it', async () => {
    const root = await createAuthority({ subject: 'example root' })
    const key = await createKey()
    const [good, bad] = await Promise.all(
      ['good', 'bad'].map((subject) => issueCertificate(root, { profile: 'client', subject, key })),
    )
    const list = await createRevocationList(root, { revoked: [[bad?.serial ?? '', { reason: 'keyCompromise' }]] })
    const trusted = [
      '-CAfile',
      file('ca.crt', root.certificate.pem),
      '-crl_check',
      '-CRLfile',
      file('ca.crl', list.pem),
    ]
    expect(verdict(...trusted, file('good.crt', good?.pem))).toContain('good.crt: OK')
    expect(verdict(...trusted, file('bad.crt', bad?.pem))).toContain('certificate revoked')
    expect(openssl('crl', '-in', file('ca.crl'), '-noout', '-text')).toContain('Key Compromise')
  })

  it('name constraints', async () => {
    const nameConstraints = { permitted: ['example.org', '10.0.0.0/8'], excluded: ['secret.example.org'] }
    const root = await createAuthority({ subject: 'limited root', nameConstraints })
    const key = await createKey()
    const ca = file('ca.crt', root.certificate.pem)
    const options = { profile: 'server', subject: 'web', key, names: ['web.example.org', '10.1.2.3'] } as const
    expect(verdict('-CAfile', ca, file('leaf.crt', (await issueCertificate(root, options)).pem))).toContain('OK')
    for (const name of ['11.1.2.3', 'a.secret.example.org', 'example.net']) {
      const issue = () => issueCertificate(root, { ...options, names: [name] })
      await expect(issue).rejects.toThrowError(expect.objectContaining({ code: 'pki/not-allowed' }))
      const forced = anyCertificate({ key, issuer: root, extensions: [anyNames(name)], now: new Date() })
      expect(verdict('-CAfile', ca, file('leaf.crt', forced.pem))).toContain('subtree violation')
    }
  })

  it('a request', async () => {
    const request = await createCsr({ subject: 'core-01', key: await createKey(), names: ['core-01', '10.0.0.1'] })
    const path = file('core-01.csr', request.pem)
    expect(openssl('req', '-in', path, '-noout', '-verify', '-text')).toContain('DNS:core-01, IP Address:10.0.0.1')
  })

  // Each passphrase costs 600,000 iterations here and in OpenSSL. These two samples and cactl's test of `export --p12`
  // each take another key type.
  it.each(sampleOf<KeyType>(['rsa-2048', 'ecdsa-p256']))('a PKCS#12 file with an %s key', async (keyType) => {
    const root = await createAuthority({ subject: 'example root' })
    const key = await createKey(keyType)
    const certificate = await issueCertificate(root, { profile: 'operator', subject: 'ann', key })
    const certificates = [certificate, root.certificate]
    const path = join(folder, 'ann.p12')
    writeFileSync(path, await encodePkcs12({ key, certificates, name: 'Ann bei Müller', passphrase: 'pässword' }))
    const read = openssl('pkcs12', '-in', path, '-passin', 'pass:pässword', '-nodes')
    expect(readCertificates(read).map(({ serial }) => serial)).toEqual(certificates.map(({ serial }) => serial))
    expect(renderKey(await readKey(read))).toBe(renderKey(key))
    expect(read).toContain('friendlyName: Ann bei M')
    expect(() => openssl('pkcs12', '-in', path, '-passin', 'pass:password', '-nodes')).toThrowError('invalid password')
  })

  it.each(sampleOf<KeyType>(['ed25519', 'ecdsa-p256', 'rsa-2048']))('an encrypted %s key', async (keyType) => {
    const key = await createKey(keyType)
    const path = file('secret.key', renderKey(key, 'correct horse'))
    expect(openssl('pkey', '-in', path, '-passin', 'pass:correct horse').replace(/\s/g, '')).toBe(
      renderKey(key).replace(/\s/g, ''),
    )
  })
})

describe('what OpenSSL accepts is accepted here', () => {
  it.each(unusualChains)('%s', (_, make) => {
    const { ca, cert, crl } = make()
    const [caFile, certFile] = [file('unusual-ca.crt', ca), file('unusual.crt', cert)]
    expect(verdict('-partial_chain', '-CAfile', caFile, certFile)).toBe(`${certFile}: OK\n`)
    const trusted = { authorities: readCertificates(ca), revocationLists: readRevocationLists(crl) }
    expect(check(readCertificate(cert), { ...trusted, purpose: 'server', name: '127.0.0.1' })).toEqual([])
  })

  it('a request signed with RSA-PSS, unless its hash is SHA-1', () => {
    const pss = 'req -new -key rsa.key -subj /CN=web -sigopt rsa_padding_mode:pss'.split(' ')
    expect(readCsr(openssl(...pss, '-sha384')).subject).toEqual([['CN', 'web']])
    expect(() => readCsr(openssl(...pss, '-sha1'))).toThrowError(expect.objectContaining({ code: 'pki/bad-signature' }))
  })

  it('but an intermediate is no trust anchor while its root is trusted too, so the root can revoke it', async () => {
    const root = await createAuthority({ subject: 'example root' })
    const middle = await createIntermediate(root, { subject: 'example issuing' })
    const leaf = await issueCertificate(middle, { profile: 'client', subject: 'ann', key: await createKey() })
    const revoked = [[middle.certificate.serial, {}]] as const
    const revocationLists = [await createRevocationList(root, { revoked }), await createRevocationList(middle)]
    const findings = check(leaf, { authorities: [middle.certificate, root.certificate], revocationLists })
    expect(findings).toMatchObject([{ kind: 'revoked' }])
  })
})

describe('what OpenSSL made is read here', () => {
  let authority: Authority
  beforeAll(async () => {
    openssl(
      'req',
      '-x509',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:P-256',
      '-nodes',
      '-days',
      '3650',
      '-subj',
      '/C=DE/O=example/CN=their root',
      '-addext',
      'keyUsage=critical,keyCertSign,cRLSign',
      '-keyout',
      'their.key',
      '-out',
      'their.crt',
    )
    const certificate = readCertificate(openssl('x509', '-in', 'their.crt'))
    authority = { certificate, key: await readKey(openssl('pkey', '-in', 'their.key')), chain: [] }
  })

  it('its CA signs its CSR, and both OpenSSL and check accept the result', async () => {
    openssl(
      'req',
      '-new',
      '-key',
      'rsa.key',
      '-subj',
      '/O=example/CN=web',
      '-addext',
      'subjectAltName=DNS:web.example.org,IP:10.0.0.1,URI:cluster:operator:root',
      '-out',
      'web.csr',
    )
    const certificate = await signCsr(authority, readCsr(openssl('req', '-in', 'web.csr')), {
      profile: 'server',
    })
    const path = file('web.crt', certificate.pem)
    expect(verdict('-CAfile', join(folder, 'their.crt'), '-verify_hostname', 'web.example.org', path)).toContain('OK')
    expect(certificate.extensions.subjectAltName).toEqual([
      { kind: 'dns', value: 'web.example.org' },
      { kind: 'ip', value: '10.0.0.1' },
    ])
    const options = { authorities: [authority.certificate], purpose: 'server', name: '10.0.0.1' } as const
    expect(check(certificate, options)).toEqual([])
  })

  it.each([
    ['PKCS#1 with DEK-Info', 'rsa.key', ['rsa', '-aes256', '-traditional']],
    ['SEC 1 with DEK-Info', 'their.key', ['ec', '-des3']],
    ['PKCS#8', 'their.key', ['pkey', '-aes256']],
  ])('a key in %s, with its passphrase', async (_, plain, command) => {
    const encrypted = openssl(...command, '-in', plain, '-passout', 'pass:secret')
    expect(renderKey(await readKey(encrypted, 'secret'))).toBe(openssl('pkey', '-in', plain))
    await expect(() => readKey(encrypted, 'wrong')).rejects.toThrowError(
      expect.objectContaining({ code: 'pki/wrong-passphrase' }),
    )
    await expect(() => readKey(encrypted)).rejects.toThrowError(
      expect.objectContaining({ code: 'pki/wrong-passphrase' }),
    )
  })

  it('its revocation list', () => {
    const [config, database] = [
      file('ca.conf', '[ca]\ndefault_ca=d\n[d]\ndatabase=index.txt\ncrlnumber=number\ndefault_md=sha256\n'),
      file('index.txt'),
    ]
    writeFileSync(database, `R\t300101000000Z\t260101000000Z,keyCompromise\t0ABC\tunknown\t/CN=gone\n`)
    writeFileSync(file('number'), '1000\n')
    const list = openssl(
      'ca',
      '-config',
      config,
      '-gencrl',
      '-crldays',
      '7',
      '-keyfile',
      'their.key',
      '-cert',
      'their.crt',
    )
    const [read] = readRevocationLists(list)
    expect(read?.number).toBe(0x1000n)
    expect([...(read?.revoked ?? [])]).toEqual([
      ['0abc', { at: new Date('2026-01-01T00:00:00Z'), reason: 'keyCompromise' }],
    ])
  })
})
