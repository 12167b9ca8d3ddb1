/**
 * Signs and verifies the JSON Web Tokens of etcd's `--auth-token jwt`, with jose.
 */
import { createPrivateKey, createPublicKey, createSecretKey, type KeyObject } from 'node:crypto'
import { messageOf } from '@cluster/prelude'
import { compactVerify, SignJWT } from 'jose'
import * as v from 'valibot'
import { KvServerError } from './errors.ts'
import type { JwtClaims, JwtCodec } from './v3/settings.ts'

export type JwtOptions = {
  /** The only algorithm that is accepted, such as `RS256`. */
  readonly method: string
  /** A private key in PEM, or the secret of an `HS` method. Without it, the member verifies tokens and issues none. */
  readonly privateKey: Buffer | undefined
  /** A public key or a certificate in PEM. Default: that of the private key. */
  readonly publicKey: Buffer | undefined
  readonly ttlMs: number
}

const claimsSchema = v.pipe(
  v.string(),
  v.parseJson(),
  v.object({ username: v.string(), revision: v.number(), exp: v.number(), nbf: v.optional(v.number(), 0) }),
)

/** @throws KvServerError `kv-server/start-failed` unless the keys suit the method and each other */
export async function createJwtCodec(options: JwtOptions): Promise<JwtCodec> {
  const { method, ttlMs } = options
  try {
    const { signingKey, verifyingKey } = parseKeys(options)
    const sign = (key: KeyObject) => (claims: Omit<JwtClaims, 'startMs'>) =>
      new SignJWT({ username: claims.name, revision: claims.revision })
        .setProtectedHeader({ alg: method, typ: 'JWT' })
        .setExpirationTime(Math.ceil(claims.endMs / 1000))
        .sign(key)
    const verify = async (token: string): Promise<JwtClaims> => {
      const { payload } = await compactVerify(token, verifyingKey, { algorithms: [method] })
      const { username: name, revision, nbf, exp } = v.parse(claimsSchema, Buffer.from(payload).toString())
      return { name, revision, startMs: nbf * 1000, endMs: exp * 1000 }
    }
    if (signingKey !== undefined) await verify(await sign(signingKey)({ name: '', revision: 0, endMs: 0 }))
    else await verify(unsignedToken(method)).catch(ignoreBadSignature)
    return { ttlMs, sign: signingKey && sign(signingKey), verify: (token) => verify(token).catch(() => undefined) }
  } catch (cause) {
    throw new KvServerError(
      'kv-server/start-failed',
      `the keys for JWT do not work with ${method}: ${messageOf(cause)}`,
      {
        hint: 'name a key pair in PEM that suits the method; RSA needs at least 2048 bits',
      },
    )
  }
}

function parseKeys({ method, privateKey, publicKey }: JwtOptions) {
  if (method.startsWith('HS')) {
    if (!privateKey?.length) throw new Error('the secret is missing or empty')
    const secret = createSecretKey(privateKey)
    return { signingKey: secret, verifyingKey: secret }
  }
  return {
    signingKey: privateKey && createPrivateKey(privateKey),
    verifyingKey: createPublicKey(publicKey ?? privateKey ?? ''),
  }
}

/** jose checks a key against the method before it checks the signature. */
const unsignedToken = (alg: string): string => `${Buffer.from(JSON.stringify({ alg })).toString('base64url')}.e30.AA`

function ignoreBadSignature(error: unknown): void {
  if (Reflect.get(Object(error), 'code') !== 'ERR_JWS_SIGNATURE_VERIFICATION_FAILED') throw error
}
