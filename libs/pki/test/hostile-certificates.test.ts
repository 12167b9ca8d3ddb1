/** Certificates that must be refused, each with its reason. Those that are fine here are fine for OpenSSL, too. */
import { spawnSync } from 'node:child_process'
import { generateKeyPairSync, type KeyObject } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type Authority,
  type Certificate,
  type CheckOptions,
  check,
  createAuthority,
  createCsr,
  createIntermediate,
  createKey,
  createRevocationList,
  issueCertificate,
  PkiError,
  readCertificate,
  readCsr,
  readRevocationLists,
} from '@cluster/pki'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { decodeChildren, decodeDer, encodeDer, tags } from '../src/asn1.ts'
import { dayMs } from '../src/profile.ts'
import { readCertificateRole } from '../src/role.ts'
import {
  type AnyCertificate,
  anyCertificate,
  anyCertificateDer,
  anyDnsNames,
  anyExtension,
  der,
  derNull,
  extension,
  integer,
  objectId,
  sequence,
  serverExtensions,
  sha1,
  signDer,
} from './any-certificate.ts'

const now = new Date(Math.floor(Date.now() / 1000) * 1000)
let folder: string
let key: KeyObject
let root: Authority
let middle: Authority

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), 'pki-'))
  key = await createKey()
  root = await createAuthority({ subject: 'example root', now })
  middle = await createIntermediate(root, { subject: 'example issuing', now })
})
afterAll(() => rmSync(folder, { recursive: true }))

type Case = { readonly leaf: Certificate; readonly options?: Partial<CheckOptions> }

const leafOf = (change: Partial<AnyCertificate> = {}): Certificate =>
  anyCertificate({ key, issuer: middle, extensions: serverExtensions, now, ...change })
/** A server's certificate with one extension in place of another of its kind, or without it. */
const leafWith = (index: number, ...extensions: readonly Buffer[]): Certificate =>
  leafOf({ extensions: serverExtensions.toSpliced(index, 1, ...extensions) })
const named = (...names: readonly string[]): Certificate => leafWith(3, anyDnsNames(...names))
/** An authority under the root that is wrong in one thing, and a leaf of it. */
const below = (extensions: readonly Buffer[], change: Partial<AnyCertificate> = {}): Case => {
  const certificate = anyCertificate({ subject: 'odd', key, issuer: root, extensions, now, ...change })
  return { leaf: leafOf({ issuer: { certificate, key }, subject: 'leaf' }), options: { intermediates: [certificate] } }
}
const authorityRights = (): readonly Buffer[] => [extension.basicConstraints({}), extension.keyUsage(['certSign'])]
const rsaWith = (modulusLength: number, publicExponent = 65537): KeyObject =>
  generateKeyPairSync('rsa', { modulusLength, publicExponent }).privateKey

function checked({ leaf, options }: Case): readonly string[] {
  const all = { authorities: [root.certificate], purpose: 'server', name: 'web.example.org', now, ...options } as const
  const intermediates = [middle.certificate, ...(options?.intermediates ?? [])]
  return check(leaf, { ...all, intermediates }).map(({ kind, severity }) => (severity === 'error' ? kind : `(${kind})`))
}

function opensslAccepts({ leaf, options }: Case): boolean {
  const write = (name: string, certificates: readonly Certificate[]): string => {
    writeFileSync(join(folder, name), certificates.map(({ pem }) => pem).join(''))
    return join(folder, name)
  }
  const name = options?.name ?? 'web.example.org'
  const args = [
    ['-CAfile', write('ca.crt', options?.authorities ?? [root.certificate])],
    ['-untrusted', write('untrusted.crt', [middle.certificate, ...(options?.intermediates ?? [])])],
    ['-purpose', options?.purpose === 'client' ? 'sslclient' : 'sslserver'],
    [/^[\d.:]+$/.test(name) ? '-verify_ip' : '-verify_hostname', name],
    ['-attime', String(Math.floor((options?.now ?? now).getTime() / 1000))],
  ]
  return spawnSync('openssl', ['verify', ...args.flat(), write('leaf.crt', [leaf])]).status === 0
}

describe('a certificate that is fine', () => {
  it.each<[string, () => Case]>([
    ['with its name', () => ({ leaf: leafOf() })],
    ['with its name in capitals', () => ({ leaf: named('WEB.Example.org') })],
    ['dialled in capitals', () => ({ leaf: leafOf(), options: { name: 'WEB.example.org' } })],
    ['with * for one label', () => ({ leaf: named('*.example.org') })],
    ['whose common name says something else', () => ({ leaf: leafOf({ subject: 'other.example.org' }) })],
    [
      'under a root with limits that it keeps',
      () =>
        below([
          ...authorityRights(),
          extension.nameConstraints({ permitted: ['example.org'], excluded: ['a.example.org'] }),
        ]),
    ],
  ])('%s', (_, make) => {
    const one = make()
    expect(checked(one)).toEqual([])
    expect(opensslAccepts(one)).toBe(true)
  })
})

it('a dot at the end of the dialled name changes nothing', () => {
  expect(checked({ leaf: leafOf(), options: { name: 'web.example.org.' } })).toEqual([])
})

describe('a certificate is refused', () => {
  it.each<[string, readonly string[], () => Case]>([
    ['expired', ['expired'], () => ({ leaf: leafOf({ from: -30, until: -1 }) })],
    ['not yet valid', ['not-yet-valid'], () => ({ leaf: leafOf({ from: 1, until: 90 }) })],
    ['of an expired authority', ['expired'], () => below(authorityRights(), { from: -30, until: -1 })],
    [
      'of an unknown authority',
      ['unknown-authority'],
      () => ({ leaf: leafOf(), options: { authorities: [leafOf()] } }),
    ],
    ['that signed itself', ['unknown-authority'], () => ({ leaf: leafOf({ issuer: { key } }) })],
    [
      'signed by another key of the same name',
      ['unknown-authority'],
      () => ({ leaf: leafOf({ issuer: { certificate: middle.certificate, key } }) }),
    ],
    ['for another name', ['wrong-name'], () => ({ leaf: leafOf(), options: { name: 'db.example.org' } })],
    ['for another address', ['wrong-name'], () => ({ leaf: leafOf(), options: { name: '10.0.0.1' } })],
    [
      'with an address as a DNS name',
      ['wrong-name'],
      () => ({ leaf: named('10.0.0.1'), options: { name: '10.0.0.1' } }),
    ],
    ['with * for two labels', ['wrong-name'], () => ({ leaf: named('*.org') })],
    ['with * for part of a label', ['wrong-name'], () => ({ leaf: named('w*.example.org') })],
    ['with * for addresses', ['wrong-name'], () => ({ leaf: named('*.0.0.1'), options: { name: '10.0.0.1' } })],
    [
      'with its name in the common name only',
      ['wrong-name'],
      () => ({ leaf: leafOf({ subject: 'web.example.org', extensions: serverExtensions.slice(0, 3) }) }),
    ],
    ['with a zero byte in its name', ['wrong-name'], () => ({ leaf: named('web.example.org\0.evil.org') })],
    ['of a server, as a client', ['wrong-purpose'], () => ({ leaf: leafOf(), options: { purpose: 'client' } })],
    ['of a client, as a server', ['wrong-purpose'], () => ({ leaf: leafWith(2, extension.extKeyUsage(['client'])) })],
    ['without a purpose', ['wrong-purpose'], () => ({ leaf: leafWith(2) })],
    [
      'for any purpose',
      ['wrong-purpose'],
      () => ({ leaf: leafWith(2, anyExtension('2.5.29.37', sequence(objectId('2.5.29.37.0')))) }),
    ],
    ['whose key may not sign', ['wrong-purpose'], () => ({ leaf: leafWith(1, extension.keyUsage(['keyAgreement'])) })],
    ['of an authority, as a server', ['wrong-purpose'], () => ({ leaf: leafWith(0, extension.basicConstraints({})) })],
    ['of a server that issues others', ['not-an-authority'], () => below(serverExtensions)],
    [
      'of an authority that may not sign',
      ['not-an-authority'],
      () => below([extension.basicConstraints({}), extension.keyUsage(['crlSign'])]),
    ],
    ['of an authority that says nothing of itself', ['not-an-authority'], () => below([])],
    [
      'of an authority too far below the root',
      ['not-an-authority', 'not-an-authority'],
      () => {
        const certificate = anyCertificate({ subject: 'deep', key, issuer: middle, extensions: authorityRights(), now })
        return { leaf: leafOf({ issuer: { certificate, key } }), options: { intermediates: [certificate] } }
      },
    ],
    [
      'of an authority for clients only',
      ['wrong-purpose'],
      () => below([...authorityRights(), extension.extKeyUsage(['client'])]),
    ],
    [
      'outside the names of its authority',
      ['name-not-allowed'],
      () => below([...authorityRights(), extension.nameConstraints({ permitted: ['example.net'], excluded: [] })]),
    ],
    [
      'for a name that its authority may not use',
      ['name-not-allowed'],
      () => below([...authorityRights(), extension.nameConstraints({ permitted: [], excluded: ['example.org'] })]),
    ],
    [
      'with a critical extension that nobody knows',
      ['unknown-rule'],
      () => ({ leaf: leafOf({ extensions: [...serverExtensions, anyExtension('1.2.3.4', derNull, true)] }) }),
    ],
    [
      'of an authority with such an extension',
      ['unknown-rule'],
      () => below([...authorityRights(), anyExtension('1.2.3.4', derNull, true)]),
    ],
    ['with an RSA key of 1024 bits', ['weak-key'], () => ({ leaf: leafOf({ key: rsaWith(1024) }) })],
    ['with the RSA exponent 3', ['weak-key'], () => ({ leaf: leafOf({ key: rsaWith(2048, 3) }) })],
    ['signed with SHA-1', ['weak-signature'], () => ({ leaf: leafOf({ algorithm: sha1 }) })],
    [
      'with the name of the root as its own, and a signature that nobody made',
      ['weak-signature'],
      () => ({
        leaf: leafOf({
          subject: 'example root',
          issuer: { certificate: root.certificate, key },
          algorithm: sha1,
        }),
      }),
    ],
    [
      'with * for a name that its authority may not use',
      ['name-not-allowed'],
      () => {
        const nameConstraints = { permitted: [], excluded: ['secret.example.org'] }
        const { options } = below([...authorityRights(), extension.nameConstraints(nameConstraints)])
        const [certificate = root.certificate] = options?.intermediates ?? []
        const extensions = serverExtensions.toSpliced(3, 1, anyDnsNames('*.example.org'))
        return { leaf: leafOf({ issuer: { certificate, key }, extensions }), options }
      },
    ],
    [
      'of an authority with limits that nobody here understands',
      ['unknown-rule'],
      () => {
        const mailLimit = sequence(der(0xa0, sequence(der(0x81, Buffer.from('example.org')))))
        return below([...authorityRights(), anyExtension('2.5.29.30', mailLimit, true)])
      },
    ],
    [
      'of an authority that is signed with SHA-1',
      ['weak-signature'],
      () => below(authorityRights(), { algorithm: sha1 }),
    ],
  ])('%s', (_, kinds, make) => {
    const one = make()
    expect(checked(one)).toEqual(kinds)
  })
})

describe('a chain to the root', () => {
  it('is found among cross-signed CAs', async () => {
    const [one, other] = [
      await createAuthority({ subject: 'one', now }),
      await createAuthority({ subject: 'other', now }),
    ]
    const cross = (subject: string, holder: Authority, issuer: Authority): Certificate =>
      anyCertificate({ subject, key: holder.key, issuer, extensions: authorityRights(), now })
    const intermediates = [cross('one', one, other), cross('other', other, one)]
    const leaf = leafOf({ issuer: one })
    expect(checked({ leaf, options: { authorities: [other.certificate], intermediates } })).toEqual([])
    expect(checked({ leaf, options: { intermediates } })).toEqual(['unknown-authority'])
  })

  it('is not looked for among hundreds of certificates of the same name', () => {
    const namesakes = Array.from({ length: 300 }, (_, index) =>
      anyCertificate({
        subject: 'same',
        key,
        issuer: { key },
        extensions: authorityRights(),
        serial: integer(index),
        now,
      }),
    )
    const leaf = leafOf({ issuer: { certificate: namesakes[0] ?? leafOf(), key } })
    expect(checked({ leaf, options: { intermediates: namesakes } })).toEqual(['unknown-authority'])
  })

  it.each<[string, Partial<AnyCertificate>]>([
    ['nobody has signed it', {}],
    ['it claims a signature of the root with SHA-1', { algorithm: sha1 }],
  ])('is verified with no key of an intermediate if %s', (_, change) => {
    const issuer = { certificate: root.certificate, key }
    const certificate = anyCertificate({ subject: 'odd', key, issuer, extensions: authorityRights(), now, ...change })
    const leaf = leafOf({ issuer: { certificate, key } })
    const verify = vi.spyOn(leaf.x509, 'verify')
    expect(checked({ leaf, options: { intermediates: [certificate] } })).toHaveLength(1)
    expect(verify).not.toHaveBeenCalled()
    check(leaf, { authorities: [certificate] })
    expect(verify).toHaveBeenCalledOnce()
  })

  it('has a length limit', () => {
    const chain = [root]
    for (let depth = 0; depth < 20; depth++) {
      const issuer = chain.at(-1) ?? root
      const certificate = anyCertificate({ subject: `depth ${depth}`, key, issuer, extensions: authorityRights(), now })
      chain.push({ certificate, key, chain: [] })
    }
    const leaf = leafOf({ issuer: chain.at(-1) ?? root })
    const intermediates = chain.map(({ certificate }) => certificate)
    expect(checked({ leaf, options: { intermediates } })).toEqual(['unknown-authority'])
  })
})

describe('revocation', () => {
  const later = (days: number): Date => new Date(now.getTime() + days * dayMs)
  const rootList = (): ReturnType<typeof createRevocationList> => createRevocationList(root, { now })

  it.each<[string, readonly string[], () => Promise<Case>]>([
    [
      'of another certificate does not matter',
      [],
      async () => {
        const lists = [await rootList(), await createRevocationList(middle, { revoked: [['abcd', {}]], now })]
        return { leaf: leafOf(), options: { revocationLists: lists } }
      },
    ],
    [
      'of the certificate',
      ['revoked'],
      async () => {
        const lists = [await rootList(), await createRevocationList(middle, { revoked: [['07', {}]], now })]
        return { leaf: leafOf(), options: { revocationLists: lists } }
      },
    ],
    [
      'stays in the next list',
      ['revoked'],
      async () => {
        const previous = await createRevocationList(middle, { revoked: [['07', {}]], now })
        return {
          leaf: leafOf(),
          options: {
            revocationLists: [await rootList(), await createRevocationList(middle, { revoked: previous.revoked, now })],
          },
        }
      },
    ],
    [
      'of its authority',
      ['revoked'],
      async () => {
        const { serial } = middle.certificate
        const lists = [
          await createRevocationList(root, { revoked: [[serial, {}]], now }),
          await createRevocationList(middle, { now }),
        ]
        return { leaf: leafOf(), options: { revocationLists: lists } }
      },
    ],
    [
      'of the same number by another authority does not matter',
      [],
      async () => {
        const lists = [
          await createRevocationList(root, { revoked: [['07', {}]], now }),
          await createRevocationList(middle, { now }),
        ]
        return { leaf: leafOf(), options: { revocationLists: lists } }
      },
    ],
    [
      'is unknown without a list',
      ['revocation-unknown'],
      async () => ({ leaf: leafOf(), options: { revocationLists: [await rootList()] } }),
    ],
    [
      'is unknown if somebody else signed the list',
      ['revocation-unknown'],
      async () => {
        const forged = await createRevocationList({ ...middle, key }, { now })
        return { leaf: leafOf(), options: { revocationLists: [await rootList(), forged] } }
      },
    ],
    [
      'is believed for a day after the end of the list',
      ['(revocation-unknown)'],
      async () => {
        const lists = [
          await createRevocationList(root, { now, lifetimeMs: 30 * dayMs }),
          await createRevocationList(middle, { now }),
        ]
        return { leaf: leafOf({ until: 60 }), options: { revocationLists: lists, now: later(7.5) } }
      },
    ],
    [
      'is unknown after that',
      ['revocation-unknown'],
      async () => {
        const lists = [
          await createRevocationList(root, { now, lifetimeMs: 30 * dayMs }),
          await createRevocationList(middle, { now }),
        ]
        return { leaf: leafOf({ until: 60 }), options: { revocationLists: lists, now: later(8.5) } }
      },
    ],
  ])('%s', async (_, kinds, make) => expect(checked(await make())).toEqual(kinds))
})

describe('bytes that are no certificate', () => {
  const bytesWith = (change: Partial<AnyCertificate>): Buffer =>
    anyCertificateDer({ key, issuer: middle, extensions: serverExtensions, now, ...change })
  /** The signature is right, the form is not. */
  const resigned = (edit: (body: Buffer) => Buffer): Buffer => {
    const body = edit(bytesWith({}).subarray(4))
    return signDer(body, middle.key)
  }

  it.each<[string, () => Buffer]>([
    ['an extension twice', () => bytesWith({ extensions: [...serverExtensions, anyDnsNames('evil.example.org')] })],
    ['a negative number', () => bytesWith({ serial: der(tags.integer, Buffer.of(0x80)) })],
    ['a number that is too long', () => bytesWith({ serial: der(tags.integer, Buffer.of(0, 1)) })],
    ['something behind it', () => Buffer.concat([bytesWith({}), derNull])],
    ['nothing in it', () => sequence()],
    ['a body that is cut off', () => resigned((body) => sequence(body.subarray(4, 40)))],
    ['no end', () => bytesWith({}).subarray(0, -1)],
    ['a length without an end', () => Buffer.of(0x30, 0x80, 0, 0)],
    ['a length of gigabytes', () => Buffer.of(0x30, 0x84, 0xff, 0xff, 0xff, 0xff)],
    [
      'a hundred thousand levels',
      () => Buffer.concat([Buffer.of(0x30, 0x83, 3, 0x0d, 0x3c), Buffer.alloc(199_996, Buffer.of(0x30, 0x80))]),
    ],
  ])('%s', (_, make) =>
    expect(() => readCertificate(make())).toThrowError(expect.objectContaining({ code: 'pki/malformed' })),
  )

  it('a file of line breaks causes no regex backtracking', () => {
    const text = `-----BEGIN CERTIFICATE-----${'\n'.repeat(5_000_000)}`
    expect(() => readCertificate(text)).toThrow(/there is no BEGIN CERTIFICATE/)
  })

  it('no bit can be changed without a finding', async () => {
    const leaf = await issueCertificate(middle, {
      profile: 'server',
      subject: 'web',
      key,
      names: ['web.example.org'],
      now,
    })
    const bytes = Buffer.from(leaf.pem.replace(/-.*-/g, ''), 'base64')
    const passed = Array.from(bytes.keys()).filter((at) => {
      const changed = Buffer.from(bytes)
      changed[at] = (changed[at] ?? 0) ^ (1 << (at % 8))
      try {
        return checked({ leaf: readCertificate(changed) }).length === 0
      } catch (error) {
        expect(error).toBeInstanceOf(PkiError)
        return false
      }
    })
    expect(passed).toEqual([])
  })
})

describe('the signature algorithm behind the signed part', () => {
  /** Appends parameters to it. The signature stays valid. */
  const withParameters = (pem: string, ...parameters: readonly Buffer[]): Buffer => {
    const [body, algorithm, signature] = decodeChildren(decodeDer(Buffer.from(pem.replace(/-.*-/g, ''), 'base64')))
    const [identifier] = decodeChildren(algorithm).map(encodeDer)
    if (!body || !identifier || !signature) return expect.unreachable()
    return sequence(encodeDer(body), sequence(identifier, ...parameters), encodeDer(signature))
  }
  const malformed = expect.objectContaining({ code: 'pki/malformed' })
  const text = der(tags.utf8String, Buffer.from('anything'))

  it.each(['ecdsa-p256', 'ed25519', 'rsa-2048'] as const)('has no room for other bytes, with %s', async (type) => {
    const authority = await createAuthority({ subject: 'any', key: await createKey(type) })
    const [list, request] = [
      await createRevocationList(authority),
      await createCsr({ subject: 'web', key: authority.key }),
    ]
    const [right, wrong] = type === 'rsa-2048' ? [[derNull], []] : [[], [derNull]]
    expect(readRevocationLists(withParameters(list.pem, ...right))).toMatchObject([{ pem: list.pem }])
    expect(readCsr(withParameters(request.pem, ...right)).pem).toBe(request.pem)
    expect(() => readRevocationLists(withParameters(list.pem, ...wrong))).toThrowError(malformed)
    for (const parameters of [[text], [derNull, text], [derNull, derNull]]) {
      expect(() => readRevocationLists(withParameters(list.pem, ...parameters))).toThrowError(malformed)
      expect(() => readCsr(withParameters(request.pem, ...parameters))).toThrowError(malformed)
    }
  })

  it('of a request with RSA-PSS cannot be changed in any bit', () => {
    writeFileSync(join(folder, 'pss.key'), rsaWith(2048).export({ type: 'pkcs8', format: 'pem' }))
    const args = ['-new', '-key', join(folder, 'pss.key'), '-subj', '/CN=web', '-sigopt', 'rsa_padding_mode:pss']
    const bytes = spawnSync('openssl', ['req', ...args, '-outform', 'DER']).stdout
    expect(readCsr(bytes).subject).toEqual([['CN', 'web']])
    const algorithm = encodeDer(decodeChildren(decodeDer(bytes))[1] ?? expect.unreachable())
    for (let bit = 0; bit < algorithm.length * 8; bit += 1) {
      const [changed, at] = [Buffer.from(bytes), bytes.indexOf(algorithm) + (bit >> 3)]
      changed[at] = (changed[at] ?? 0) ^ (1 << (bit % 8))
      expect(() => readCsr(changed)).toThrowError(PkiError)
    }
  })
})

describe('corrupted input', () => {
  it.each<[string, () => Promise<string>, (data: Buffer) => unknown]>([
    ['a request', async () => (await createCsr({ subject: 'web', key, names: ['web.example.org'] })).pem, readCsr],
    [
      'a revocation list',
      async () => (await createRevocationList(root, { revoked: [['07', {}]] })).pem,
      readRevocationLists,
    ],
    ['an authority', async () => root.certificate.pem, readCertificate],
  ])('fails with one kind of error: %s', async (_, make, read) => {
    const bytes = Buffer.from((await make()).replace(/-.*-/g, ''), 'base64')
    const change = fc.record({ at: fc.nat(bytes.length - 1), byte: fc.nat(255), length: fc.nat(bytes.length) })
    await fc.assert(
      fc.property(fc.array(change, { minLength: 1, maxLength: 3 }), (changes) => {
        const changed = Buffer.from(bytes)
        for (const { at, byte } of changes) changed[at] = byte
        // Half of them are also cut off.
        const { length, byte } = changes[0] ?? { length: 0, byte: 0 }
        try {
          read(byte < 128 ? changed.subarray(0, length) : changed)
        } catch (error) {
          expect(error).toBeInstanceOf(PkiError)
        }
      }),
    )
  })
})

describe('name constraints', () => {
  const limits = { permitted: ['example.net', 'example.org'], excluded: ['a.example.org', 'b.example.org'] }

  it.each([
    ['Web.Example.NET', []],
    ['web.example.com', ['name-not-allowed']],
    ['b.example.org', ['name-not-allowed']],
    ['B.Example.org', ['name-not-allowed']],
  ])('apply to the second name %s, also through an intermediate without any', (name, kinds) => {
    const rights = authorityRights()
    const extensions = [...rights, extension.nameConstraints(limits)]
    const top = anyCertificate({ subject: 'top', key, issuer: { key }, extensions, now })
    const low = anyCertificate({ subject: 'low', key, issuer: { certificate: top, key }, extensions: rights, now })
    for (const certificate of [top, low]) {
      const leaf = leafOf({
        issuer: { certificate, key },
        extensions: serverExtensions.toSpliced(3, 1, anyDnsNames('web.example.org', name)),
      })
      expect(checked({ leaf, options: { authorities: [top], intermediates: [low] } })).toEqual(kinds)
    }
  })
})

it.each([
  ['has expired', 'expired', { from: -30, until: -1 }],
  ['is not yet valid', 'not-yet-valid', { from: 1, until: 90 }],
])('a certificate is refused if its root %s', (_, kind, validity) => {
  const extensions = authorityRights()
  const certificate = anyCertificate({ subject: 'top', key, issuer: { key }, extensions, now, ...validity })
  expect(checked({ leaf: leafOf({ issuer: { certificate, key } }), options: { authorities: [certificate] } })).toEqual([
    kind,
  ])
})

it('a certificate is revoked if any list of its authority names it', async () => {
  const lists = [
    await createRevocationList(root, { now }),
    await createRevocationList(middle, { now }),
    await createRevocationList(middle, { revoked: ['07'], now }),
  ]
  for (const revocationLists of [lists, lists.toReversed()])
    expect(checked({ leaf: leafOf(), options: { revocationLists } })).toEqual(['revoked'])
})

it.each([
  [['cluster:agent:a'], 'agent'],
  [['cluster:member:a', 'cluster:agent:a'], undefined],
  [['cluster:member:a', 'CLUSTER:agent:a'], undefined],
  [['cluster:admin:a'], undefined],
  [['cluster:member:a:b'], undefined],
])('a certificate with the URIs %j has the role %s', (uris, role) => {
  const leaf = leafWith(3, extension.subjectAltName(uris.map((value) => ({ kind: 'uri', value }))))
  expect(readCertificateRole(leaf)?.role).toBe(role)
})

it('a DNS name gives no role', () => expect(readCertificateRole(named('cluster:member:a'))).toBeUndefined())
