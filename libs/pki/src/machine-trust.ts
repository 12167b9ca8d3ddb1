/**
 * What a machine of a cluster believes, and which news change that. News come through the store, where others can have written
 * them, so only signatures count. See docs/decisions/014-how-machines-join.md.
 */
import { type KeyObject, sign, verify } from 'node:crypto'
import { type Certificate, isIssuedBy, readCertificates } from './certificate.ts'
import { check } from './check.ts'
import { isListOf, type RevocationList, readRevocationLists } from './revocation.ts'
import { roleOf } from './role.ts'

export type MachineTrust = {
  readonly certificate: Certificate
  /** One; while it is being replaced, the old one and then the new one. */
  readonly authorities: readonly Certificate[]
  readonly revocationLists: readonly RevocationList[]
}

/** Texts of unknown origin. What cannot be read is no news. */
export type TrustNews = {
  readonly certificate?: string | undefined
  /** What `ClusterAuthority.succession` gives. */
  readonly succession?: string | undefined
  readonly revocationLists?: string | undefined
}

/** What the machine believes after the news. No news can lead back to an older state, or to one in which it locks itself out. */
export function takeTrustNews(held: MachineTrust, news: TrustNews, now: Date): MachineTrust {
  const lists = [...held.revocationLists, ...readOrNone(readRevocationLists, news.revocationLists)]
  const newestListOf = (authority: Certificate): readonly RevocationList[] =>
    lists
      .filter((list) => isListOf(list, authority))
      .sort((one, other) => Number(other.number - one.number))
      .slice(0, 1)
  const [offered] = readOrNone(readCertificates, news.certificate)
  const certificate = offered !== undefined && isRenewalFor(held, offered, now) ? offered : held.certificate
  const named = readSuccession(news.succession ?? '', held.authorities.at(-1))
  const isUsable =
    named.some((one) => isIssuedBy(certificate, one)) && named.every((one) => newestListOf(one).length > 0)
  const authorities = isUsable ? named : held.authorities
  return { certificate, authorities, revocationLists: authorities.flatMap(newestListOf) }
}

const isRenewalFor = ({ certificate, authorities }: MachineTrust, offered: Certificate, now: Date): boolean =>
  offered.publicKey.equals(certificate.publicKey) &&
  roleOf(offered)?.holder === roleOf(certificate)?.holder &&
  oldestFirst(authorities)(certificate, offered) < 0 &&
  check(offered, { authorities, purpose: 'client', now }).every(({ severity }) => severity !== 'error')

/** Orders certificates: what a newer authority has issued is newer, whenever it ends. */
export function oldestFirst(authorities: readonly Certificate[]): (one: Certificate, other: Certificate) => number {
  const rankOf = (one: Certificate): number => authorities.findIndex((authority) => namesIssuer(one, authority))
  return (one, other) => rankOf(one) - rankOf(other) || +one.notAfter - +other.notAfter
}

/** Whether a certificate says that it is of this authority. The signature is not checked. */
export const namesIssuer = ({ encoded }: Certificate, authority: Certificate): boolean =>
  encoded.issuer.equals(authority.encoded.subject)

/** The text of a file with several certificates or lists. */
export const joinPem = (all: readonly { readonly pem: string }[]): string => all.map(({ pem }) => pem).join('')

/** A signature in one line, then the authorities that machines shall believe. `key` is that of the first. */
export function renderSuccession(authorities: readonly Certificate[], key: KeyObject): string {
  const text = joinPem(authorities)
  return `${sign('sha256', Buffer.from(text), key).toString('base64')}\n${text}`
}

/** Only the newest authority has a say: an old key, or an old text, cannot undo a rotation. */
function readSuccession(succession: string, newest: Certificate | undefined): readonly Certificate[] {
  const [, signature = '', text = ''] = /^(\S+)\n(.*)$/s.exec(succession) ?? []
  const isSigned =
    newest !== undefined && verify('sha256', Buffer.from(text), newest.publicKey, Buffer.from(signature, 'base64'))
  return isSigned ? readOrNone(readCertificates, text) : []
}

export function readOrNone<Value>(
  read: (text: string) => readonly Value[],
  text: string | undefined,
): readonly Value[] {
  try {
    return text === undefined ? [] : read(text)
  } catch {
    return []
  }
}
