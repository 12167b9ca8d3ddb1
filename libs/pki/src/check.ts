/**
 * Lists every reason to refuse a certificate, each with a remedy. The policy is stricter than OpenSSL's: it also
 * refuses weak keys, a missing extended key usage, and host names that are only in the common name.
 */

import { excerpt, argumentRules as is } from '@cluster/prelude'
import { matchesHostname } from './alternative-names.ts'
import { rules, validate } from './arguments.ts'
import { type Certificate, hasIssuerName, isIssuedBy, isSelfIssued } from './certificate.ts'
import { renderName } from './distinguished-name.ts'
import type { TlsKeyPurpose } from './extensions.ts'
import { describeKeyWeakness } from './key.ts'
import { constraintsAllowName } from './name-constraints.ts'
import { dayMs } from './profile.ts'
import { isCrlIssuedBy, type RevocationList } from './revocation.ts'
import { isMachineRole, readCertificateRole } from './role.ts'
import { isTrustAnchor } from './trust-anchors.ts'

/** The kind of a problem that `check` finds. Compare it instead of the message, which may change. */
export type CertificateFindingKind =
  | 'expired'
  | 'not-yet-valid'
  | 'expires-soon'
  | 'unknown-authority'
  | 'not-an-authority'
  | 'name-not-allowed'
  | 'wrong-purpose'
  | 'wrong-name'
  | 'weak-key'
  | 'weak-signature'
  | 'unknown-rule'
  | 'revoked'
  | 'revocation-unknown'

/** A problem of a certificate or of its chain. `message` says what is wrong, and `hint` what to do. */
export type CertificateFinding = {
  readonly kind: CertificateFindingKind
  /** With an error the certificate must be refused. A warning will soon become an error. */
  readonly severity: 'error' | 'warning'
  readonly message: string
  readonly hint: string
}

/** What `check` verifies a certificate against. `now` defaults to the current time. */
export type CheckOptions = {
  /** The trusted CAs. Each is a trust anchor unless its issuer is also in this list. */
  readonly authorities: readonly Certificate[]
  /** Untrusted certificates that may be used to build a chain. */
  readonly intermediates?: readonly Certificate[] | undefined
  readonly purpose?: TlsKeyPurpose | undefined
  /** The host name or IP address that the certificate must be valid for. */
  readonly name?: string | undefined
  /** If given, every CA in the chain must have a current CRL among these. */
  readonly revocationLists?: readonly RevocationList[] | undefined
  readonly now?: Date | undefined
}

/** The most certificates in a chain, with the leaf and the trust anchor. */
export const chainLengthMax = 8
/** The most issuers that are tried, so that a peer cannot cause unbounded work. */
const issuersTriedMax = 64

const optionRules = {
  authorities: is.arrayOf({ ...rules.certificate, expected: 'a certificate, such as authority.certificate' }),
  intermediates: is.optional(is.arrayOf(rules.certificate)),
  purpose: is.optional(is.oneOf(['server', 'client'])),
  name: is.optional(is.string),
  revocationLists: rules.revocationLists,
  now: rules.date,
}

/**
 * Validates a certificate, and returns the findings with errors first. An empty list means that it is valid.
 * @throws `pki/invalid-argument`
 */
export function check(certificate: Certificate, options: CheckOptions): readonly CertificateFinding[] {
  validate.argument('certificate', certificate, rules.certificate)
  validate.members('options', options, optionRules)
  const own = checkLeaf(certificate, options)
  const chains = [...buildChains(certificate, options)].map((chain) => [...checkChain(chain, options)])
  const [best = [unknownAuthority(certificate, options)]] = chains.toSorted(
    (one, other) => errorsIn(one) - errorsIn(other),
  )
  return [...own, ...best].toSorted((one, other) => one.severity.localeCompare(other.severity))
}

/**
 * Yields the chains from a certificate to a trust anchor. Cross-signed CAs can produce more than one. Issuers are found
 * by name on the way up, and signatures are verified on the way down, so only keys that a trusted CA has signed are used.
 */
function buildChains(certificate: Certificate, options: CheckOptions): Iterable<readonly Certificate[]> {
  const { authorities, intermediates = [] } = options
  const candidates = new Map([...authorities, ...intermediates].map((one) => [one.fingerprint, one]))
  const anchors = new Set(
    authorities.filter((one) => isTrustAnchor(one, authorities)).map(({ fingerprint }) => fingerprint),
  )
  let triesLeft = issuersTriedMax
  /** Yields the chains that start at `last`. @param path the certificates from the leaf up to `last` */
  function* chainsFrom(last: Certificate, path: readonly Certificate[]): Generator<readonly Certificate[]> {
    if (anchors.has(last.fingerprint)) yield [last]
    if (anchors.has(last.fingerprint) || path.length === chainLengthMax) return
    for (const candidate of candidates.values()) {
      if (!hasIssuerName(last, candidate)) continue
      if (path.some(({ fingerprint }) => fingerprint === candidate.fingerprint)) continue
      if (triesLeft-- <= 0) return
      for (const above of chainsFrom(candidate, [...path, candidate])) {
        const chain = [last, ...above]
        // A chain with a refused signature algorithm is kept without verification, so that `checkChain` reports the
        // algorithm instead of "unknown authority".
        if (findWeaklySigned(chain) !== undefined || isIssuedBy(last, candidate)) yield chain
      }
    }
  }
  return chainsFrom(certificate, [certificate])
}

/** The first certificate below the trust anchor whose signature algorithm is not accepted. */
const findWeaklySigned = (chain: readonly Certificate[]): Certificate | undefined =>
  chain.slice(0, -1).find(({ signatureAlgorithm }) => signatureAlgorithm.scheme === undefined)

function* checkLeaf(certificate: Certificate, options: CheckOptions): Generator<CertificateFinding> {
  const { purpose, name, now = new Date() } = options
  const { basicConstraints, keyUsage, extKeyUsage, subjectAltName: names } = certificate.extensions
  const subject = subjectOf(certificate)
  yield* checkValidityAndKey(certificate, now)
  if (purpose !== undefined) {
    const hint = `issue one with the profile ${purpose}`
    if (basicConstraints !== undefined) {
      const message = `${subject} is an authority, not a ${purpose}`
      yield error('wrong-purpose', message, `issue a certificate for the ${purpose}`)
    } else if (!extKeyUsage?.includes(purpose)) {
      const only = extKeyUsage === undefined ? '' : `, only for: ${extKeyUsage.join(', ')}`
      const ofMembers = 'members of a store, which are both, need the profile peer'
      yield error('wrong-purpose', `${subject} is not for a ${purpose}${only}`, `${hint}; ${ofMembers}`)
    } else if (keyUsage?.includes('digitalSignature') === false) {
      yield error('wrong-purpose', `the key of ${subject} may not sign, which TLS needs`, hint)
    }
  }
  if (name !== undefined && !matchesHostname(names, name)) {
    const valid = names.flatMap(({ kind, value }) => (kind === 'dns' || kind === 'ip' ? excerpt(value) : []))
    const only = valid.length === 0 ? 'it has no names; the common name does not count' : `it is for ${listOf(valid)}`
    const hint = 'dial one of its names, or issue one that has this name too'
    yield error('wrong-name', `${subject} is not for ${excerpt(name)}: ${only}`, hint)
  }
}

/** Yields the problems of one chain. @param chain the certificate, then its issuers up to the trust anchor */
function* checkChain(chain: readonly Certificate[], options: CheckOptions): Generator<CertificateFinding> {
  const { purpose, revocationLists, now = new Date() } = options
  // Anybody can have made such a chain, so it is an error, and neither its keys nor its name constraints are used.
  const weak = findWeaklySigned(chain)
  if (weak !== undefined) {
    const message = `${subjectOf(weak)} is signed with ${excerpt(weak.signatureAlgorithm.oid)}, which is broken or rare`
    yield error('weak-signature', message, 'issue it again with SHA-256')
    return
  }
  for (const [index, issuer] of chain.slice(1).entries()) {
    const below = chain.slice(0, index + 1)
    const issued = below[index] ?? issuer
    const { basicConstraints, keyUsage, extKeyUsage, nameConstraints } = issuer.extensions
    const mayNot = (kind: CertificateFindingKind, what: string, hint = 'issue it by another authority') =>
      error(kind, `${subjectOf(issuer)} may not ${what}`, hint)

    yield* checkValidityAndKey(issuer, now)
    const intermediates = below.slice(1).filter((one) => !isSelfIssued(one))
    if (basicConstraints === undefined || keyUsage?.includes('certSign') === false) {
      yield mayNot('not-an-authority', 'issue certificates', 'issue the certificate by an authority')
    } else if (intermediates.length > (basicConstraints.pathLength ?? chainLengthMax)) {
      const hint = 'issue the certificate by a higher authority'
      yield mayNot('not-an-authority', `have ${index} levels of authorities below it`, hint)
    }
    if (purpose !== undefined && extKeyUsage?.some((one) => one === purpose || one === anyPurpose) === false) {
      yield mayNot('wrong-purpose', `issue certificates for a ${purpose}`)
    }
    const outside = below
      .flatMap(({ extensions }) => extensions.subjectAltName)
      .find((name) => nameConstraints !== undefined && !constraintsAllowName(nameConstraints, name))
    if (outside !== undefined) yield mayNot('name-not-allowed', `issue certificates for ${excerpt(outside.value)}`)
    if (revocationLists !== undefined) yield* checkRevocation(issued, issuer, revocationLists, now)
  }
}

function* checkValidityAndKey(certificate: Certificate, now: Date): Generator<CertificateFinding> {
  const { notBefore, notAfter, publicKey, extensions } = certificate
  const subject = subjectOf(certificate)
  const leftMs = notAfter.getTime() - now.getTime()
  // A machine's certificate is backdated by years, and is renewed ten days before it expires.
  const warnMsMax = (isMachineRole(readCertificateRole(certificate)?.role) ? 7 : 30) * dayMs
  const warnMs = Math.min((notAfter.getTime() - notBefore.getTime()) / 3, warnMsMax)
  if (leftMs < 0) yield error('expired', `${subject} expired on ${dateOf(notAfter)}`, 'renew it')
  else if (leftMs < warnMs) yield warning('expires-soon', `${subject} expires on ${dateOf(notAfter)}`, 'renew it')
  if (now < notBefore) {
    const hint = `look at the clocks: here it is ${dateOf(now)}`
    yield error('not-yet-valid', `${subject} is valid from ${dateOf(notBefore)}`, hint)
  }
  const weakness = describeKeyWeakness(publicKey)
  if (weakness !== undefined)
    yield error('weak-key', `${subject} has a weak key: ${weakness}`, 'issue one for a new key')
  for (const identifier of extensions.unknownCritical) {
    const message = `${subject} has a rule that must be obeyed but is not known here: ${identifier}`
    yield error('unknown-rule', message, 'issue one without it')
  }
}

/** An expired CRL is still accepted for a day, so that a short outage of the CA does not lock out all clients. */
const graceMs = dayMs

function* checkRevocation(
  certificate: Certificate,
  issuer: Certificate,
  revocationLists: readonly RevocationList[],
  now: Date,
): Generator<CertificateFinding> {
  const subject = subjectOf(certificate)
  const lists = revocationLists.filter((list) => isCrlIssuedBy(list, issuer))
  const revocation = lists.map(({ revoked }) => revoked.get(certificate.serial)).find((found) => found !== undefined)
  const hint = 'make a new revocation list and copy it to here'
  const untilMs = Math.max(...lists.map(({ nextUpdate }) => nextUpdate.getTime()))
  if (revocation !== undefined) {
    const message = `${subject} was revoked on ${dateOf(revocation.at)} (${revocation.reason})`
    yield error('revoked', message, 'issue a new one for a new key')
  } else if (lists.length === 0) {
    yield error('revocation-unknown', `there is no revocation list of ${subjectOf(issuer)}`, hint)
  } else if (untilMs < now.getTime()) {
    const message = `the revocation list of ${subjectOf(issuer)} was valid until ${dateOf(new Date(untilMs))}`
    yield (untilMs + graceMs < now.getTime() ? error : warning)('revocation-unknown', message, hint)
  }
}

function unknownAuthority(certificate: Certificate, { authorities }: CheckOptions): CertificateFinding {
  const issuer = renderName(certificate.issuer)
  const namesake = authorities.some(({ encoded }) => encoded.subject.equals(certificate.encoded.issuer))
  const reason = isSelfIssued(certificate)
    ? 'signed itself, and is not trusted'
    : namesake
      ? `was not issued by the ${issuer} that is trusted here, but by another one of that name`
      : `was issued by ${issuer}, which does not lead to a trusted authority`
  const hint = 'trust its authority, or issue it by one that is trusted; a server must send its intermediates too'
  return error('unknown-authority', `${subjectOf(certificate)} ${reason}`, hint)
}

const anyPurpose = '2.5.29.37.0'

const finding =
  (severity: CertificateFinding['severity']) =>
  (kind: CertificateFindingKind, message: string, hint: string): CertificateFinding => ({
    kind,
    severity,
    message,
    hint,
  })
const [error, warning] = [finding('error'), finding('warning')]
const errorsIn = (findings: readonly CertificateFinding[]): number =>
  findings.filter(({ severity }) => severity === 'error').length
const subjectOf = ({ subject }: Certificate): string => renderName(subject)
const dateOf = (date: Date): string => date.toISOString().replace('.000', '')
const listOf = (names: readonly string[]): string =>
  names.length > 5 ? `${names.slice(0, 5).join(', ')} and ${names.length - 5} more` : names.join(', ')
