/** Certificates that no authority should issue: every field can be wrong. */
import { type KeyObject, sign } from 'node:crypto'
import type { Authority, Certificate } from '@cluster/pki'
import { parseAlternativeName } from '../libs/pki/src/alternative-names.ts'
import { decodeCertificate } from '../libs/pki/src/certificate.ts'
import { bitString, der, integer, objectId, octetString, sequence, tags, time, wrapper } from '../libs/pki/src/der.ts'
import { encodeName } from '../libs/pki/src/distinguished-name.ts'
import { encodeExtension } from '../libs/pki/src/extensions.ts'
import { publicKeyDer, signatureField } from '../libs/pki/src/key.ts'
import { dayMs } from '../libs/pki/src/profile.ts'

export type AnyCertificate = {
  readonly subject?: string
  readonly key: KeyObject
  /** Written in place of the key. */
  readonly keyDer?: Buffer
  readonly issuer: Pick<Authority, 'key'> & { readonly certificate?: Certificate }
  readonly extensions?: readonly Buffer[]
  /** Days from now. */
  readonly from?: number
  readonly until?: number
  readonly serial?: Buffer
  /** The signature algorithm with its hash, if it is not that of the key. */
  readonly algorithm?: readonly [identifier: Buffer, hash: string]
  readonly now: Date
}

export function anyCertificateDer(options: AnyCertificate): Buffer {
  const { subject = 'leaf', key, issuer, extensions = [], from = -1, until = 30, serial = integer(7), now } = options
  const [algorithm, hash] = options.algorithm ?? [signatureField(issuer.key), 'sha256']
  const day = (days: number): Buffer => time(new Date(now.getTime() + days * dayMs))
  const body = sequence(
    der(wrapper(0), integer(2)),
    serial,
    algorithm,
    issuer.certificate?.encoded.subject ?? encodeName(subject),
    sequence(day(from), day(until)),
    encodeName(subject),
    options.keyDer ?? publicKeyDer(key),
    der(wrapper(3), sequence(...extensions)),
  )
  return sequence(body, algorithm, bitString(sign(hash, body, issuer.key)))
}

export const anyCertificate = (options: AnyCertificate): Certificate => decodeCertificate(anyCertificateDer(options))

/** An extension with any number and content. */
export const anyExtension = (identifier: string, value: Buffer, isCritical = false): Buffer =>
  sequence(objectId(identifier), ...(isCritical ? [der(tags.boolean, Buffer.of(0xff))] : []), octetString(value))

/** A DNS name as it stands, without the checks that a decent authority makes. */
export const anyDnsNames = (...names: readonly string[]): Buffer =>
  anyExtension('2.5.29.17', sequence(...names.map((name) => der(0x82, Buffer.from(name, 'latin1')))))

/** Names as an authority writes them, also those that it may not. */
export const anyNames = (...names: readonly string[]): Buffer => encodeExtension.names(names.map(parseAlternativeName))

/** What a server's certificate has, for tables that change one thing. */
export const serverExtensions = [
  encodeExtension.authority(undefined),
  encodeExtension.keyUsages(['digitalSignature']),
  encodeExtension.purposes(['server']),
  anyDnsNames('web.example.org'),
]

/** For `algorithm`: ECDSA with a broken hash. */
export const sha1 = [sequence(objectId('1.2.840.10045.4.1')), 'sha1'] as const
/** With an RSA key only. */
export const md5 = [sequence(objectId('1.2.840.113549.1.1.4'), Buffer.of(5, 0)), 'md5'] as const

/** A purpose whose number has 3,000 bytes. */
export const endlessPurpose = anyExtension('2.5.29.37', sequence(der(tags.objectId, Buffer.alloc(3000, 0x7f))))

/** For `keyDer`: a DSA key that is a negative number. */
export const negativeKey = sequence(
  sequence(objectId('1.2.840.10040.4.1'), sequence(integer(23), integer(11), integer(4))),
  bitString(der(tags.integer, Buffer.of(0x80))),
)

// For tests of other packages, which do not know how a certificate is written.
export { integer as number } from '../libs/pki/src/der.ts'
export { encodeExtension as extension } from '../libs/pki/src/extensions.ts'
