/**
 * A CA on disk, in etcd-ca's layout (its "depot"): `ca.crt`, `ca.key`, and for each host `NAME.host.key`, `.csr` and
 * `.crt`. We add `ca.journal`, which records every issued certificate, and `ca.crl`, which is built from it. During a
 * CA rotation there are also `ca.next.*` and `ca.old.*`.
 */

import type { KeyObject } from 'node:crypto'
import { type Authority, authorityFromCertificate, renewCertificate } from './authority.ts'
import { type Certificate, isIssuedBy, isSelfIssued, readCertificate, readCertificates } from './certificate.ts'
import { DepotFiles } from './depot-files.ts'
import { renderName } from './distinguished-name.ts'
import { PkiError } from './errors.ts'
import { appendToJournal, type JournalEntry, readJournal } from './journal.ts'
import { readKey, renderKey } from './key.ts'
import { joinPem } from './pem.ts'
import { dayMs } from './profile.ts'
import { type CertificateRequest, readCsr } from './request.ts'
import {
  canSignCrls,
  createRevocationList,
  type Revocation,
  type RevocationList,
  type RevocationReason,
  readRevocationLists,
} from './revocation.ts'

/** The passphrase of a private key. If it is empty or absent, the key is not encrypted. */
export type Passphrase = string | Buffer

const unlessEmpty = (passphrase?: Passphrase) => (passphrase?.length === 0 ? undefined : passphrase)

/** One host in a depot. `certificate` is absent while its request is unsigned. */
export type DepotEntry = {
  readonly name: string
  readonly certificate?: Certificate | undefined
  readonly revocation?: Revocation | undefined
}

/**
 * The state of a CA rotation. `prepared`: the new CA exists, and must be trusted everywhere before it signs. `signing`:
 * it has reissued all certificates, and the old CA stays trusted until they are deployed.
 */
export type RotationState = 'none' | 'prepared' | 'signing'

/**
 * A CA on disk: its key, the requests and certificates of its hosts, and their revocations. Files are written
 * atomically. A read throws `pki/not-found` for a missing file, and `pki/unsafe-mode` for one that is open to others.
 */
export class Depot {
  readonly #files: DepotFiles

  /** @param folder created with mode 0700 when the first file is written */
  constructor(folder: string) {
    this.#files = new DepotFiles(folder)
  }

  /** Saves a new CA's key and certificate. @throws `pki/exists` instead of overwriting a file */
  async createAuthority(authority: Authority, passphrase?: Passphrase): Promise<void> {
    await this.#saveAuthority('ca', authority, passphrase)
    // etcd-ca keeps its next serial number here, and refuses a depot without the file. Our serial numbers are random.
    await this.#files.create('ca.crt.info', '1', 'secret')
  }

  /** Whether the CA's key or certificate exists, in which case `createAuthority` fails. */
  async hasAuthority(): Promise<boolean> {
    return (await this.#files.list()).some((file) => file === 'ca.key' || file === 'ca.crt')
  }

  /**
   * Reads the CA's certificate and private key. @throws `pki/not-found`, `pki/unsafe-mode`, `pki/wrong-passphrase`,
   * `pki/malformed`
   */
  readAuthority(passphrase?: Passphrase): Promise<Authority> {
    return this.#openAuthority('ca', passphrase)
  }

  /** The authority's certificate, without its key. */
  async readAuthorityCertificate(): Promise<Certificate> {
    return await this.#files.parse('ca.crt', readCertificate)
  }

  /**
   * The CA certificates that machines should trust: one, or two during a rotation. If `ca.crt` holds an intermediate
   * without its root, the intermediate is returned.
   */
  async readTrusted(): Promise<readonly Certificate[]> {
    const files = await this.#files.list()
    const present = ['ca.crt', 'ca.next.crt', 'ca.old.crt'].filter((file) => file === 'ca.crt' || files.includes(file))
    const read = await Promise.all(
      present.map(async (file) => {
        const chain = await this.#files.parse(file, readCertificates)
        const roots = chain.filter(isSelfIssued)
        return roots.length > 0 ? roots : chain.slice(0, 1)
      }),
    )
    return [...new Map(read.flat().map((certificate) => [certificate.fingerprint, certificate])).values()]
  }

  /** The intermediates that a server sends after its own certificate. Empty if the CA is a root. */
  async readIntermediates(): Promise<readonly Certificate[]> {
    return (await this.#files.parse('ca.crt', readCertificates)).filter((certificate) => !isSelfIssued(certificate))
  }

  /** The CA's key file as PEM, possibly encrypted. `readKey` parses it. */
  readAuthorityKeyFile(): Promise<string> {
    return this.#files.read('ca.key', 'secret')
  }

  /**
   * Stores a host's certificate request, and its key if that was generated here. The files of a revoked host with the
   * same name are removed first.
   *
   * @throws `pki/exists`
   */
  async createRequest(
    name: string,
    request: CertificateRequest,
    key?: KeyObject,
    passphrase?: Passphrase,
  ): Promise<void> {
    const files = filesOf(name)
    const current = (await this.list()).find((entry) => entry.name === name)
    if (current?.revocation !== undefined) await this.#files.remove(files.key, files.request, files.certificate)
    if (key !== undefined) await this.#files.create(files.key, renderKey(key, unlessEmpty(passphrase)), 'key')
    await this.#files.create(files.request, request.pem)
  }

  /**
   * A host's certificate request.
   * @throws `pki/not-found`, `pki/malformed`
   */
  async readRequest(name: string): Promise<CertificateRequest> {
    return await this.#files.parse(filesOf(name).request, readCsr)
  }

  /** A host's key file as PEM, possibly encrypted. */
  async readKeyFile(name: string): Promise<string> {
    return await this.#files.read(filesOf(name).key, 'key')
  }

  /** Saves a host's first certificate. @throws `pki/exists` instead of overwriting a file */
  async createCertificate(name: string, certificate: Certificate): Promise<void> {
    const file = filesOf(name).certificate
    // The journal is written first, so that every certificate that was handed out can be revoked.
    await this.#record([issued(name, certificate)])
    await this.#files.create(file, certificate.pem)
  }

  /**
   * Replaces a host's certificate. The old one stays valid until it expires or is revoked.
   *
   * @throws `pki/not-allowed` if the host was revoked
   */
  async replaceCertificate(name: string, certificate: Certificate): Promise<void> {
    const old = await this.readCertificate(name)
    const journal = await this.#journal()
    if (revokedIn(journal).has(old.serial))
      throw new PkiError('pki/not-allowed', `${name} was revoked`, { hint: 'make a new key and request for it' })
    // Record a certificate from etcd-ca in the journal before overwriting it, so that it stays revocable.
    const isKnown = journal.some(({ kind, serial }) => kind === 'issued' && serial === old.serial)
    await this.#record([...(isKnown ? [] : [issued(name, old)]), issued(name, certificate)])
    await this.#files.overwrite(filesOf(name).certificate, certificate.pem)
  }

  /**
   * A host's certificate.
   * @throws `pki/not-found` if its request is not signed yet, `pki/malformed`
   */
  async readCertificate(name: string): Promise<Certificate> {
    return await this.#files.parse(filesOf(name).certificate, readCertificate)
  }

  /** All hosts, sorted by name, including those whose request is not signed yet. */
  async list(): Promise<readonly DepotEntry[]> {
    const files = await this.#files.list()
    const names = new Set(files.flatMap((file) => /^([^.].*)\.host\.(?:csr|crt)$/.exec(file)?.[1] ?? []))
    const revoked = revokedIn(await this.#journal())
    return await Promise.all(
      [...names].toSorted().map(async (name) => {
        if (!files.includes(filesOf(name).certificate)) return { name }
        const certificate = await this.readCertificate(name)
        return { name, certificate, revocation: revoked.get(certificate.serial) }
      }),
    )
  }

  /** The serial numbers of all certificates that a host has had. @throws `pki/not-found` if it has had none */
  async readSerials(name: string): Promise<readonly string[]> {
    const journal = await this.#journal()
    const known = journal.flatMap((entry) => (entry.kind === 'issued' && entry.holder === name ? [entry.serial] : []))
    // A depot from etcd-ca has no journal, so only the host's current certificate is known.
    return known.length > 0 ? [...new Set(known)] : [(await this.readCertificate(name)).serial]
  }

  /**
   * Revokes every certificate that a host was ever issued, because an attacker may hold an older one. This takes effect
   * when the next CRL is published.
   *
   * @returns the serial numbers that were not revoked before
   */
  async revoke(name: string, reason: RevocationReason, now = new Date()): Promise<readonly string[]> {
    const before = revokedIn(await this.#journal())
    const added = (await this.readSerials(name)).filter((serial) => !before.has(serial))
    if (added.length > 0)
      await this.#record(added.map((serial) => ({ kind: 'revoked', at: now.toISOString(), serial, reason })))
    return added
  }

  /** The CRLs in `ca.crl`, or undefined if none was ever published. */
  async readRevocationLists(): Promise<readonly RevocationList[] | undefined> {
    const files = await this.#files.list()
    return files.includes('ca.crl') ? await this.#files.parse('ca.crl', readRevocationLists) : undefined
  }

  /** Rebuilds `ca.crl` from the journal. During a rotation it holds one CRL for each of the two CAs. */
  async publishRevocationLists(passphrase?: Passphrase, now = new Date()): Promise<readonly RevocationList[]> {
    const signers = [await this.readAuthority(passphrase)]
    const rotation = await this.readRotation()
    // A server refuses a certificate whose issuer has no CRL, so it needs the new CA's list before that CA signs.
    if (rotation === 'prepared') signers.push(await this.#openAuthority('ca.next', passphrase))
    if (rotation === 'signing') {
      const old = await this.#openAuthority('ca.old', passphrase)
      // A CA that etcd-ca created lacks the cRLSign key usage.
      if (canSignCrls(old.certificate)) signers.push(old)
    }
    for (;;) {
      const journal = await this.#journal()
      const revoked = revokedIn(journal, now)
      const lists = await Promise.all(signers.map((authority) => createRevocationList(authority, { revoked, now })))
      await this.#files.overwrite('ca.crl', joinPem(lists))
      // Repeat if the journal has grown: another process may have published a revocation that this write has just
      // overwritten.
      if ((await this.#journal()).length === journal.length) return lists
    }
  }

  /** The phase of a CA rotation, as the files in the depot show it. */
  async readRotation(): Promise<RotationState> {
    const files = await this.#files.list()
    if (files.includes('ca.next.crt')) return 'prepared'
    return files.includes('ca.old.crt') ? 'signing' : 'none'
  }

  /** Begins a CA rotation. @param passphrase the passphrase of the current CA's key */
  async prepareRotation(next: Authority, passphrase?: Passphrase): Promise<void> {
    if ((await this.readRotation()) !== 'none') throw outOfTurn()
    // Check the passphrase against the current key: during a rotation, one passphrase must decrypt both CA keys.
    await this.readAuthority(passphrase)
    await this.#files.remove('ca.next.key')
    await this.#saveAuthority('ca.next', next, passphrase)
  }

  /**
   * Makes the new CA the signer, and reissues all certificates of the old CA. If it is interrupted, call it again.
   *
   * @returns the names of the hosts whose new certificate must be deployed
   */
  async reissueWithNextCa(passphrase?: Passphrase, now = new Date()): Promise<readonly string[]> {
    if ((await this.readRotation()) === 'none') throw outOfTurn()
    if ((await this.readRotation()) === 'prepared') await this.#putNextInPlace(passphrase)
    const [authority, old] = [await this.readAuthority(passphrase), await this.#openAuthority('ca.old', passphrase)]
    const signed: string[] = []
    for (const { name, certificate, revocation } of await this.list()) {
      if (certificate === undefined || revocation !== undefined) continue
      if (!isIssuedBy(certificate, old.certificate)) continue
      const renewed = await renewCertificate(authority, certificate, { issuer: old.certificate, now })
      await this.replaceCertificate(name, renewed)
      signed.push(name)
    }
    return signed
  }

  /** Removes the old CA. Its certificates are refused wherever the new list of trusted CAs is deployed. */
  async endRotation(): Promise<void> {
    if ((await this.readRotation()) !== 'signing') throw outOfTurn()
    await this.#files.remove('ca.old.crt')
    await this.#files.remove('ca.old.key')
  }

  /** Makes the new CA's files the current ones. Each step is idempotent, so a call after a crash continues the work. */
  async #putNextInPlace(passphrase: Passphrase | undefined): Promise<void> {
    await this.#openAuthority('ca.next', passphrase)
    const files = await this.#files.list()
    if (!files.includes('ca.old.key'))
      await this.#files.create('ca.old.key', await this.readAuthorityKeyFile(), 'secret')
    if (!files.includes('ca.old.crt')) await this.#files.create('ca.old.crt', await this.#files.read('ca.crt'))
    await this.#files.overwrite('ca.key', await this.#files.read('ca.next.key', 'secret'), 'secret')
    await this.#files.overwrite('ca.crt', await this.#files.read('ca.next.crt'))
    await this.#files.remove('ca.next.crt')
    await this.#files.remove('ca.next.key')
  }

  async #saveAuthority(file: string, { certificate, key, chain }: Authority, passphrase?: Passphrase): Promise<void> {
    // The key is written first, so that a crash cannot leave a CA certificate without its key.
    await this.#files.create(`${file}.key`, renderKey(key, unlessEmpty(passphrase)), 'secret')
    await this.#files.create(`${file}.crt`, joinPem([certificate, ...chain.slice(1)]))
  }

  async #openAuthority(file: string, passphrase?: Passphrase): Promise<Authority> {
    const key = await this.#files.parse(`${file}.key`, (pem) => readKey(pem, passphrase), 'secret')
    const chain = await this.#files.parse(`${file}.crt`, readCertificates)
    const [certificate = readCertificate('')] = chain
    const intermediates = chain.filter((one) => !isSelfIssued(one))
    return authorityFromCertificate(certificate, key, intermediates)
  }

  #journal(): Promise<readonly JournalEntry[]> {
    return readJournal(this.#files.path('ca.journal'))
  }

  #record(entries: readonly JournalEntry[]): Promise<void> {
    return appendToJournal(this.#files.path('ca.journal'), entries)
  }
}

const outOfTurn = (): PkiError =>
  new PkiError('pki/not-allowed', 'this is not the next step of replacing the authority', {
    hint: 'first prepare the new one, then let it sign, then forget the old one',
  })

const issued = (holder: string, { serial, subject, notBefore, notAfter }: Certificate): JournalEntry => ({
  kind: 'issued',
  at: notBefore.toISOString(),
  serial,
  holder,
  subject: renderName(subject),
  until: notAfter.toISOString(),
})

/**
 * The revocations in the journal. With `now`, certificates that expired more than a week ago are left out; a week is
 * the lifetime of a CRL.
 */
function revokedIn(journal: readonly JournalEntry[], now?: Date): ReadonlyMap<string, Revocation> {
  const issuances = journal.filter((entry) => entry.kind === 'issued')
  const ends = new Map(issuances.map(({ serial, until }) => [serial, Date.parse(until)]))
  const isNeeded = (serial: string): boolean =>
    now === undefined || (ends.get(serial) ?? Number.POSITIVE_INFINITY) + 7 * dayMs > now.getTime()
  const revoked = journal.filter((entry) => entry.kind === 'revoked').filter(({ serial }) => isNeeded(serial))
  return new Map(revoked.map(({ serial, at, reason }) => [serial, { at: new Date(at), reason }]))
}

/** The file names of a host. The name is validated, because it becomes part of a path. @throws `pki/invalid-name` */
function filesOf(name: string): { readonly key: string; readonly request: string; readonly certificate: string } {
  if (/^[\w][\w.@:+-]{0,199}$/.test(name))
    return { key: `${name}.host.key`, request: `${name}.host.csr`, certificate: `${name}.host.crt` }
  throw new PkiError('pki/invalid-name', `${JSON.stringify(name)} cannot be the name of a file`, {
    hint: 'use letters, digits and . _ - @ : +, beginning with a letter or digit',
  })
}
