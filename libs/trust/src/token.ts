/**
 * Join tokens: `URL#FINGERPRINT.CLAIMS.MAC`, where the claims are `[store-]EXPIRY[-BINDING]`. The MAC key is derived from the CA's
 * private key, so tokens are not stored anywhere, and a CA rotation invalidates all of them.
 */
import { createHmac, hkdfSync, timingSafeEqual } from 'node:crypto'
import { type Authority, type MachineRole, PkiError } from '@cluster/pki'

/** A parsed token. Send `secret` to `url` only after the server has presented the CA with this `fingerprint`. */
export type JoinToken = {
  readonly url: string
  readonly fingerprint: string
  readonly secret: string
  readonly role: MachineRole
}

export type TokenClaims = {
  readonly role: MachineRole
  readonly expiresAtMs: number
  /** Restricts the token to one existing machine ID: see `ClusterAuthority.bindingOf`. */
  readonly binding: string | undefined
}

const memberPrefix = 'store-'
const roleIn = (claims: string): MachineRole => (claims.startsWith(memberPrefix) ? 'member' : 'agent')

/** Parses a token without verifying it. @throws `pki/malformed` */
export function readJoinToken(text: string): JoinToken {
  const [, url, fingerprint, secret] =
    /^(https:\/\/[^\s#]+)#([0-9a-f]{64})\.((?:store-)?\d{1,12}(?:-[0-9a-f]{32})?\.[\w-]{43})$/.exec(text.trim()) ?? []
  if (url === undefined || fingerprint === undefined || secret === undefined)
    throw new PkiError('pki/malformed', 'this is no token', { hint: 'copy the whole line, from https:// to its end' })
  return { url, fingerprint, secret, role: roleIn(secret) }
}

export function signJoinToken(signer: Authority, url: string, { role, expiresAtMs, binding }: TokenClaims): string {
  const expiry = Math.floor(expiresAtMs / 1000)
  const claims = `${role === 'member' ? memberPrefix : ''}${expiry}${binding === undefined ? '' : `-${binding}`}`
  return `${url}#${signer.certificate.fingerprint}.${claims}.${macOf(signer, claims).toString('base64url')}`
}

/** The claims of a token's secret, or undefined if the MAC is wrong. The caller checks the expiry. */
export function verifyJoinSecret(signer: Authority, secret: string): TokenClaims | undefined {
  const [claims = '', mac = ''] = secret.split('.')
  const [presented, expected] = [Buffer.from(mac, 'base64url'), macOf(signer, claims)]
  if (presented.length !== expected.length || !timingSafeEqual(presented, expected)) return undefined
  const [expiry, binding] = claims.replace(memberPrefix, '').split('-')
  return { role: roleIn(claims), expiresAtMs: Number(expiry) * 1000, binding }
}

function macOf({ key }: Authority, claims: string): Buffer {
  const macKey = Buffer.from(hkdfSync('sha256', key.export({ type: 'pkcs8', format: 'der' }), '', 'join token', 32))
  return createHmac('sha256', macKey).update(claims).digest()
}
