/** Generates a self-signed certificate for tests, for one DNS name and 127.0.0.1, valid for a day. */
import { generateKeyPairSync, sign } from 'node:crypto'

export type SelfSigned = { readonly key: string; readonly cert: string }

export type SelfSignedOptions = {
  /** The size of an RSA key to use. Default: an EC key on P-256. */
  readonly rsaBits?: number
  /** Milliseconds until the certificate expires. Default: one day. */
  readonly endsInMs?: number
}

/** Key and certificate as PEM. @see RFC 5280 §4.1, X.690 (DER) */
export function selfSigned(commonName: string, { rsaBits, endsInMs = 86_400_000 }: SelfSignedOptions = {}): SelfSigned {
  const { privateKey, publicKey } =
    rsaBits === undefined
      ? generateKeyPairSync('ec', { namedCurve: 'P-256' })
      : generateKeyPairSync('rsa', { modulusLength: rsaBits })
  // ecdsa-with-SHA256, sha256WithRSAEncryption
  const algorithm = rsaBits === undefined ? '06082a8648ce3d040302' : '06092a864886f70d01010b0500'
  const withSha256 = sequence(Buffer.from(algorithm, 'hex'))
  const name = sequence(der(0x31, sequence(Buffer.from('0603550403', 'hex'), der(0x0c, Buffer.from(commonName)))))
  const validity = sequence(utcTime(Date.now() - 7_200_000), utcTime(Date.now() + endsInMs))
  const alternativeNames = sequence(
    Buffer.from('0603551d11', 'hex'),
    der(0x04, sequence(der(0x82, Buffer.from(commonName)), der(0x87, Buffer.from([127, 0, 0, 1])))),
  )
  const body = sequence(
    der(0xa0, Buffer.from('020102', 'hex')),
    Buffer.from('020101', 'hex'),
    withSha256,
    name,
    validity,
    name,
    publicKey.export({ type: 'spki', format: 'der' }),
    der(0xa3, sequence(alternativeNames)),
  )
  const signature = sign('sha256', body, privateKey)
  const certificate = sequence(body, withSha256, der(0x03, Buffer.concat([Buffer.from([0]), signature])))
  const lines = certificate.toString('base64').match(/.{1,64}/g) ?? []
  return {
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
    cert: `-----BEGIN CERTIFICATE-----\n${lines.join('\n')}\n-----END CERTIFICATE-----\n`,
  }
}

function der(tag: number, content: Buffer): Buffer {
  const { length } = content
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255]
  return Buffer.concat([Buffer.from([tag, ...size]), content])
}

const sequence = (...parts: readonly Buffer[]): Buffer => der(0x30, Buffer.concat(parts))

const utcTime = (timeMs: number): Buffer => {
  const digits = new Date(timeMs).toISOString().replace(/\D/g, '').slice(2, 14)
  return der(0x17, Buffer.from(`${digits}Z`))
}
