/**
 * The password-based schemes that `node:crypto` has no API for, or no longer enables, from node-forge. Import this file
 * only dynamically: it loads the whole package.
 */
import forge from 'node-forge'

/** The MAC key of a PKCS#12 file, for HMAC-SHA-256 (RFC 7292, appendix B). */
export function derivePkcs12MacKey(passphrase: string, salt: Buffer, iterations: number): Buffer {
  const macKeyId = 3
  const sha256 = forge.md.sha256.create()
  const key = forge.pkcs12.generateKey(passphrase, forgeBuffer(salt), macKeyId, iterations, 32, sha256)
  return Buffer.from(key.getBytes(), 'latin1')
}

const legacyCiphers: Readonly<Record<string, readonly [algorithm: forge.cipher.Algorithm, keyBytes: number]>> = {
  'DES-CBC': ['DES-CBC', 8],
  'DES-EDE3-CBC': ['3DES-CBC', 24],
  'AES-128-CBC': ['AES-CBC', 16],
  'AES-192-CBC': ['AES-CBC', 24],
  'AES-256-CBC': ['AES-CBC', 32],
}

/** Missing from node-forge's type declarations. */
type WithPbe = { readonly pbe: { opensslDeriveBytes(password: string, salt: string, lengthBytes: number): string } }

/**
 * Decrypts a PEM block with a `DEK-Info` header (RFC 1423), as etcd-ca and `openssl rsa -traditional` write it. Text
 * with another cipher is returned unchanged, for OpenSSL to try.
 *
 * @throws if the padding is wrong, which usually means a wrong passphrase
 */
export function decryptLegacyPem(pem: string, passphrase: string | Buffer): string {
  const block = forge.pem.decode(pem).find(({ dekInfo }) => dekInfo)
  const cipher = legacyCiphers[block?.dekInfo?.algorithm ?? '']
  if (block === undefined || cipher === undefined) return pem
  const iv = forge.util.hexToBytes(block.dekInfo.parameters)
  const password = Buffer.from(passphrase).toString('latin1')
  const key = (forge as typeof forge & WithPbe).pbe.opensslDeriveBytes(password, iv.slice(0, 8), cipher[1])
  const decipher = forge.cipher.createDecipher(cipher[0], key)
  decipher.start({ iv })
  decipher.update(forge.util.createBuffer(block.body))
  if (!decipher.finish()) throw new Error('wrong padding')
  return forge.pem.encode({ type: block.type, body: decipher.output.getBytes() })
}

const forgeBuffer = (bytes: Buffer): forge.util.ByteBuffer => forge.util.createBuffer(bytes.toString('latin1'))
