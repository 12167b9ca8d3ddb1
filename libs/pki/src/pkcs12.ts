/**
 * PKCS#12 (RFC 7292): one file with a private key and its certificates, as browsers and operating systems import it. It is
 * assembled from node-forge's parts, because `forge.pkcs12.toPkcs12Asn1` takes only RSA keys.
 */
import { createHmac, type KeyObject, randomBytes } from 'node:crypto'
import {
  type Asn1,
  bmpString,
  constructed,
  encodeDer,
  explicitTag,
  implicitTag,
  integer,
  nullValue,
  objectId,
  octetString,
  primitive,
  sequence,
  tags,
} from './asn1.ts'
import type { Certificate } from './certificate.ts'
import { PkiError } from './errors.ts'
import { encryptKey, encryptPbes2 } from './key.ts'

const data = '1.2.840.113549.1.7.1'
const encryptedData = '1.2.840.113549.1.7.6'

/** Iterations for the file's MAC key. The private key is encrypted with a separate, slower derivation. */
const macIterations = 10_000

export type Pkcs12Options = {
  readonly key: KeyObject
  /** The certificate of `key`, then its issuers. */
  readonly certificates: readonly Certificate[]
  /** The friendlyName, which browsers show in their list of certificates. */
  readonly name: string
  /** The passphrase that protects the file. */
  readonly passphrase: string
}

/**
 * Encodes a key and its certificates as a `.p12` file. @throws `pki/wrong-passphrase` if the passphrase is empty,
 * because programs interpret that differently
 */
export async function encodePkcs12({ key, certificates, name, passphrase }: Pkcs12Options): Promise<Buffer> {
  if (passphrase === '')
    throw new PkiError('pki/wrong-passphrase', 'a PKCS#12 file needs a passphrase', {
      hint: 'choose one; it is asked for at the import',
    })
  const [holder] = certificates
  const attributes = constructed(
    tags.set,
    attribute('1.2.840.113549.1.9.20', bmpString(name)),
    // localKeyId, by which an importer matches the certificate to the key.
    attribute('1.2.840.113549.1.9.21', octetString(Buffer.from(holder?.fingerprint ?? '', 'hex'))),
  )
  const certificateBags = certificates.map((certificate) => {
    const content = sequence(
      objectId('1.2.840.113549.1.9.22.1'),
      constructed(explicitTag(0), octetString(certificate.x509.raw)),
    )
    return bag('1.2.840.113549.1.12.10.1.3', content, certificate === holder ? [attributes] : [])
  })
  const keyBag = bag('1.2.840.113549.1.12.10.1.2', encryptKey(key, passphrase), [attributes])
  const content = sequence(encryptedContent(sequence(...certificateBags), passphrase), plainContent(sequence(keyBag)))
  const salt = randomBytes(16)
  const { derivePkcs12MacKey } = await import('./password-encryption.ts')
  const macKey = derivePkcs12MacKey(passphrase, salt, macIterations)
  const sum = createHmac('sha256', macKey).update(encodeDer(content)).digest()
  const sha256 = sequence(objectId('2.16.840.1.101.3.4.2.1'), nullValue())
  const mac = sequence(sequence(sha256, octetString(sum)), octetString(salt), integer(macIterations))
  return encodeDer(sequence(integer(3), plainContent(content), mac))
}

const attribute = (identifier: string, value: Asn1): Asn1 =>
  sequence(objectId(identifier), constructed(tags.set, value))

const bag = (identifier: string, content: Asn1, attributes: readonly Asn1[]): Asn1 =>
  sequence(objectId(identifier), constructed(explicitTag(0), content), ...attributes)

const plainContent = (content: Asn1): Asn1 =>
  sequence(objectId(data), constructed(explicitTag(0), octetString(encodeDer(content))))

function encryptedContent(content: Asn1, passphrase: string): Asn1 {
  const { scheme, encrypted } = encryptPbes2(passphrase, encodeDer(content))
  const info = sequence(objectId(data), scheme, primitive(implicitTag(0), encrypted))
  return sequence(objectId(encryptedData), constructed(explicitTag(0), sequence(integer(0), info)))
}
