/**
 * An authority on disk, in the files of etcd-ca: `ca.crt`, `ca.key`, and for each holder `NAME.host.key`, `.csr` and `.crt`. Beside
 * them `ca.journal`, which knows all certificates that were ever issued, and `ca.crl`, which is made from it. While the authority is replaced
 * by a new one there are also `ca.next` and `ca.old`.
 */
import type { KeyObject } from 'node:crypto'
import { type Authority, authorityOf, renewCertificate } from './authority.ts'
import { type Certificate, isIssuedBy, isSelfIssued, readCertificate, readCertificates } from './certificate.ts'
import { DepotFiles } from './depot-files.ts'
import { renderName } from './distinguished-name.ts'
import { PkiError } from './errors.ts'
import { appendToJournal, type JournalEntry, readJournal } from './journal.ts'
import { readKey, renderKey } from './key.ts'
import { dayMs } from './profile.ts'
import { type CertificateRequest, readRequest } from './request.ts'
import {
  createRevocationList,
  maySignLists,
  type Revocation,
  type RevocationList,
  type RevocationReason,
  readRevocationLists,
} from './revocation.ts'

/** Of a private key. Empty or absent: the key is not encrypted. */
export type Passphrase = string | Buffer

/** What a depot has of a holder. */
export type DepotEntry = {
  readonly name: string
  readonly certificate?: Certificate | undefined
  readonly revocation?: Revocation | undefined
}

/**
 * How far the authority is replaced by a new one. `prepared`: there is a new one, which should be trusted everywhere before it signs anything.
 * `signing`: it has signed everything anew, and the old one is trusted until that has arrived everywhere.
 */
export type Rotation = 'none' | 'prepared' | 'signing'

export class Depot {
  readonly #files: DepotFiles

  /** @param folder made with the first file; only its owner gets in */
  constructor(folder: string) {
    this.#files = new DepotFiles(folder)
  }

  /** @throws `pki/exists` */
  async createAuthority(authority: Authority, passphrase?: Passphrase | undefined): Promise<void> {
    await this.#saveAuthority('ca', authority, passphrase)
    // The next serial number of etcd-ca. Ours are random and need none, but it would refuse the depot.
    await this.#files.create('ca.crt.info', '1', 'secret')
  }

  /** Whether there is an authority, or a part of one: `createAuthority` would be refused. */
  async hasAuthority(): Promise<boolean> {
    return (await this.#files.list()).some((file) => file === 'ca.key' || file === 'ca.crt')
  }

  /** @throws `pki/not-found`, `pki/unsafe-mode`, `pki/wrong-passphrase`, `pki/malformed` */
  readAuthority(passphrase?: Passphrase | undefined): Promise<Authority> {
    return this.#openAuthority('ca', passphrase)
  }

  /** The authority's certificate, without its key. */
  async readAuthorityCertificate(): Promise<Certificate> {
    return readCertificate(await this.#files.read('ca.crt'))
  }

  /**
   * The roots that machines should trust: more than one only while one takes the place of another. An authority below a root
   * stands in for it if `ca.crt` does not hold the root as well.
   */
  async readTrusted(): Promise<readonly Certificate[]> {
    const files = await this.#files.list()
    const present = ['ca.crt', 'ca.next.crt', 'ca.old.crt'].filter((file) => file === 'ca.crt' || files.includes(file))
    const read = await Promise.all(
      present.map(async (file) => {
        const chain = readCertificates(await this.#files.read(file))
        const roots = chain.filter(isSelfIssued)
        return roots.length > 0 ? roots : chain.slice(0, 1)
      }),
    )
    return [...new Map(read.flat().map((certificate) => [certificate.fingerprint, certificate])).values()]
  }

  /** What a server sends after its own certificate: nothing if the authority is a root. */
  async readIntermediates(): Promise<readonly Certificate[]> {
    return readCertificates(await this.#files.read('ca.crt')).filter((certificate) => !isSelfIssued(certificate))
  }

  /** The authority's key as it stands in its file, encrypted or not: for `readKey`. */
  readAuthorityKeyFile(): Promise<string> {
    return this.#files.read('ca.key', 'secret')
  }

  /**
   * A holder's request, and its key if that was made here. What a revoked holder of that name had is removed.
   *
   * @throws `pki/exists`
   */
  async createRequest(
    name: string,
    request: CertificateRequest,
    key?: KeyObject | undefined,
    passphrase?: Passphrase | undefined,
  ): Promise<void> {
    const files = filesOf(name)
    const current = (await this.list()).find((entry) => entry.name === name)
    if (current?.revocation !== undefined) await this.#files.remove(files.key, files.request, files.certificate)
    if (key !== undefined) await this.#files.create(files.key, renderKey(key, passphrase), 'key')
    await this.#files.create(files.request, request.pem)
  }

  async readRequest(name: string): Promise<CertificateRequest> {
    return readRequest(await this.#files.read(filesOf(name).request))
  }

  /** A holder's key as it stands in its file, encrypted or not. */
  async readKeyFile(name: string): Promise<string> {
    return await this.#files.read(filesOf(name).key, 'key')
  }

  /** @throws `pki/exists` */
  async createCertificate(name: string, certificate: Certificate): Promise<void> {
    const file = filesOf(name).certificate
    // Written down before anybody can have it: what was handed out can always be revoked.
    await this.#record([issued(name, certificate)])
    await this.#files.create(file, certificate.pem)
  }

  /**
   * A new certificate in the place of the old one, which stays valid until it expires or is revoked.
   *
   * @throws `pki/not-allowed` if the holder was revoked
   */
  async replaceCertificate(name: string, certificate: Certificate): Promise<void> {
    const old = await this.readCertificate(name)
    const journal = await this.#journal()
    if (revokedIn(journal).has(old.serial))
      throw new PkiError('pki/not-allowed', `${name} was revoked`, { hint: 'make a new key and request for it' })
    // etcd-ca kept no journal: from now on nothing else knows of its certificate.
    const isKnown = journal.some(({ kind, serial }) => kind === 'issued' && serial === old.serial)
    await this.#record([...(isKnown ? [] : [issued(name, old)]), issued(name, certificate)])
    await this.#files.overwrite(filesOf(name).certificate, certificate.pem)
  }

  async readCertificate(name: string): Promise<Certificate> {
    return readCertificate(await this.#files.read(filesOf(name).certificate))
  }

  /** All holders by name, also those whose request is not signed yet. */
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

  /**
   * Revokes all certificates that a holder ever got, the renewed ones too: whoever stole a machine may have an old one.
   * It counts once the next revocation list is published.
   *
   * @returns the serial numbers that are revoked now and were not before
   */
  async revoke(name: string, reason: RevocationReason, now: Date = new Date()): Promise<readonly string[]> {
    const journal = await this.#journal()
    const known = journal.flatMap((entry) => (entry.kind === 'issued' && entry.holder === name ? [entry.serial] : []))
    const before = revokedIn(journal)
    // Depots of etcd-ca have no journal: then the certificate in the depot is all that is known.
    const serials = new Set(known.length > 0 ? known : [(await this.readCertificate(name)).serial])
    const added = [...serials].filter((serial) => !before.has(serial))
    if (added.length > 0)
      await this.#record(added.map((serial) => ({ kind: 'revoked', at: now.toISOString(), serial, reason })))
    return added
  }

  /** What `ca.crl` holds; undefined if no list was ever made. */
  async readRevocationLists(): Promise<readonly RevocationList[] | undefined> {
    const files = await this.#files.list()
    return files.includes('ca.crl') ? readRevocationLists(await this.#files.read('ca.crl')) : undefined
  }

  /** Makes `ca.crl` anew from all that was revoked: one list for each authority that has signed what is in use. */
  async publishRevocationLists(
    passphrase?: Passphrase | undefined,
    now: Date = new Date(),
  ): Promise<readonly RevocationList[]> {
    const signers = [await this.readAuthority(passphrase)]
    if ((await this.readRotation()) === 'signing') {
      const old = await this.#openAuthority('ca.old', passphrase)
      // Those of etcd-ca may not; that is a reason to replace them.
      if (maySignLists(old.certificate)) signers.push(old)
    }
    for (;;) {
      const journal = await this.#journal()
      const revoked = revokedIn(journal, now)
      const lists = await Promise.all(signers.map((authority) => createRevocationList(authority, { revoked, now })))
      await this.#files.overwrite('ca.crl', lists.map(({ pem }) => pem).join(''))
      // Somebody else may have revoked one meanwhile and published before us: his would be missing.
      if ((await this.#journal()).length === journal.length) return lists
    }
  }

  async readRotation(): Promise<Rotation> {
    const files = await this.#files.list()
    if (files.includes('ca.next.crt')) return 'prepared'
    return files.includes('ca.old.crt') ? 'signing' : 'none'
  }

  /** Begins to replace the authority. @param passphrase the one of the authority that is there */
  async prepareRotation(next: Authority, passphrase?: Passphrase | undefined): Promise<void> {
    if ((await this.readRotation()) !== 'none') throw outOfTurn()
    // Both are opened together until the end, so they need one passphrase.
    await this.readAuthority(passphrase)
    await this.#files.remove('ca.next.key')
    await this.#saveAuthority('ca.next', next, passphrase)
  }

  /**
   * Lets the new authority sign, and all certificates of the old one anew. If that is interrupted, call it again.
   *
   * @returns the names of the holders that need their new certificate
   */
  async signByNext(passphrase?: Passphrase | undefined, now: Date = new Date()): Promise<readonly string[]> {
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

  /** Forgets the old authority: what it has signed is refused where the trusted authorities are copied to. */
  async endRotation(): Promise<void> {
    if ((await this.readRotation()) !== 'signing') throw outOfTurn()
    await this.#files.remove('ca.old.crt')
    await this.#files.remove('ca.old.key')
  }

  /** Each step may be the last one before a crash; called again, it goes on from there. */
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
    // The key first: no certificate may go round whose key was never saved.
    await this.#files.create(`${file}.key`, renderKey(key, passphrase), 'secret')
    await this.#files.create(`${file}.crt`, [certificate, ...chain.slice(1)].map(({ pem }) => pem).join(''))
  }

  async #openAuthority(file: string, passphrase?: Passphrase): Promise<Authority> {
    const key = await readKey(await this.#files.read(`${file}.key`, 'secret'), passphrase)
    const chain = readCertificates(await this.#files.read(`${file}.crt`))
    const [certificate = readCertificate('')] = chain
    return authorityOf(
      certificate,
      key,
      chain.filter((one) => !isSelfIssued(one)),
    )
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

/** A revoked certificate stays in the lists for a week after it has expired, so that no list ever comes too late. */
function revokedIn(journal: readonly JournalEntry[], now?: Date): ReadonlyMap<string, Revocation> {
  const ends = new Map(
    journal.flatMap((entry) => (entry.kind === 'issued' ? [[entry.serial, Date.parse(entry.until)]] : [])),
  )
  const isNeeded = (serial: string): boolean =>
    now === undefined || (ends.get(serial) ?? Number.POSITIVE_INFINITY) + 7 * dayMs > now.getTime()
  const entries = journal.flatMap((entry) =>
    entry.kind === 'revoked' && isNeeded(entry.serial)
      ? [[entry.serial, { at: new Date(entry.at), reason: entry.reason }] as const]
      : [],
  )
  return new Map(entries)
}

/** A name becomes part of a file's name. @throws `pki/invalid-name` */
function filesOf(name: string): { readonly key: string; readonly request: string; readonly certificate: string } {
  if (/^[\w][\w.@:+-]{0,199}$/.test(name))
    return { key: `${name}.host.key`, request: `${name}.host.csr`, certificate: `${name}.host.crt` }
  throw new PkiError('pki/invalid-name', `${JSON.stringify(name)} cannot be the name of a file`, {
    hint: 'use letters, digits and . _ - @ : +, beginning with a letter or digit',
  })
}
