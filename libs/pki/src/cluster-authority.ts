/**
 * The authority of a cluster, in a folder of one machine. Machines with a token get a certificate, which is renewed until somebody
 * shuts them out. What holds is what lies in the folder, so a daemon and a command line can work on it at the same time:
 *
 *     ca.crt  ca.key
 *     issued/SERIAL.crt      certificates of machines
 *     revoked/KEY.crt        one of each key that was shut out
 */
import { createHmac, hkdfSync, type KeyObject, timingSafeEqual } from 'node:crypto'
import { join } from 'node:path'
import { authorityOf, createAuthority, renewCertificate } from './authority.ts'
import { type Certificate, isIssuedBy, readCertificate } from './certificate.ts'
import { DepotFiles } from './depot-files.ts'
import { PkiError } from './errors.ts'
import { keyIdOf, readKey, renderKey } from './key.ts'
import { readRequest, signRequest } from './request.ts'
import { createRevocationList, type RevocationList } from './revocation.ts'
import { isMachineRole, type MachineRole, roleOf } from './role.ts'

/** The latest certificate of a machine that was not shut out. */
export type MachineCertificate = {
  readonly machine: string
  readonly certificate: Certificate
  /** Whether it takes the place of an older one, which the machine may still have. */
  readonly isRenewal: boolean
}

export type Admission = {
  /** The `secret` of a token. */
  readonly secret: string
  /** What `createRequest` gives; only the key counts. */
  readonly request: string
  readonly machine: string
  /** Names and addresses of the machine, as the authority sees them. */
  readonly names: readonly string[]
  readonly lifetimeMs: number
  readonly now?: Date | undefined
}

export type ClusterAuthority = {
  readonly certificate: Certificate
  /** One line that lets machines join at `url` for a while, by default as agents. Nothing is kept of it. */
  readonly createToken: (url: string, lifetimeMs: number, now?: Date, role?: MachineRole) => string
  /**
   * The certificate for a machine that joins, with the role of its token. The same key may ask again.
   *
   * @throws `pki/not-allowed`, also when another key has a valid certificate for this machine; `pki/malformed`
   */
  readonly admit: (admission: Admission) => Promise<Certificate>
  readonly machines: () => Promise<readonly MachineCertificate[]>
  /** The next certificate for the same key. */
  readonly renew: (certificate: Certificate, lifetimeMs: number, now?: Date) => Promise<Certificate>
  /** Shuts a machine out: its key never gets a certificate again. Gives how many keys that were. */
  readonly revoke: (machine: string) => Promise<number>
  /**
   * The list of all that was shut out.
   *
   * @param before the latest one, whoever made it: it is given back while nothing changed, and nobody on it gets in again
   */
  readonly revocationList: (before?: RevocationList, now?: Date) => Promise<RevocationList>
  /** Takes up a certificate that it has issued when the folder was elsewhere: an old copy may have come into use. */
  readonly learn: (certificate: Certificate) => Promise<void>
}

/** What a token says. `secret` is for the authority at `url`, after that has shown the certificate with this fingerprint. */
export type JoinToken = {
  readonly url: string
  readonly fingerprint: string
  readonly secret: string
  readonly role: MachineRole
}

/** Stands in front of the end of a token, where the proof covers it. */
const memberMark = 'store-'
const roleIn = (secret: string): MachineRole => (secret.startsWith(memberMark) ? 'member' : 'agent')

/** @throws `pki/malformed` */
export function readJoinToken(text: string): JoinToken {
  const [, url, fingerprint, secret] =
    /^(https:\/\/[^\s#]+)#([0-9a-f]{64})\.((?:store-)?\d{1,12}\.[\w-]{43})$/.exec(text.trim()) ?? []
  if (url === undefined || fingerprint === undefined || secret === undefined)
    throw new PkiError('pki/malformed', 'this is no token', { hint: 'copy the whole line, from https:// to its end' })
  return { url, fingerprint, secret, role: roleIn(secret) }
}

/** Makes the authority; the folder above must be there. @throws `pki/exists`, `pki/not-found` */
export async function createClusterAuthority(folder: string, name: string): Promise<ClusterAuthority> {
  const files = new DepotFiles(folder)
  const { certificate, key } = await createAuthority({ subject: name, pathLength: 0 })
  // The key first: there is an authority as soon as its certificate is there.
  await files.create('ca.key', renderKey(key), 'secret')
  await files.create('ca.crt', certificate.pem)
  return await openClusterAuthority(folder)
}

/** @throws `pki/not-found`, `pki/unsafe-mode` */
export async function openClusterAuthority(folder: string): Promise<ClusterAuthority> {
  const files = new DepotFiles(folder)
  const certificate = readCertificate(await files.read('ca.crt'))
  const authority = authorityOf(certificate, readKey(await files.read('ca.key', 'secret')))
  const issued = new DepotFiles(join(folder, 'issued'))
  const revoked = new DepotFiles(join(folder, 'revoked'))
  const proofOf = createProof(authority.key)

  /** Certificates never change, so each is read once. */
  const known = new Map<string, Certificate>()
  const readIssued = async (): Promise<readonly Certificate[]> => {
    const names = (await issued.list()).filter(isCertificateFile)
    for (const name of names) if (!known.has(name)) known.set(name, readCertificate(await issued.read(name)))
    return names.flatMap((name) => known.get(name) ?? []).sort((one, other) => +one.notAfter - +other.notAfter)
  }
  const readRevokedKeys = async (): Promise<ReadonlySet<string>> =>
    new Set((await revoked.list()).filter(isCertificateFile).map((name) => name.replace(/\.crt$/, '')))
  const keep = async (made: Certificate): Promise<Certificate> => {
    await issued.create(`${made.serial}.crt`, made.pem)
    return made
  }
  const machines = async (): Promise<readonly MachineCertificate[]> => {
    const [all, shutOut] = [await readIssued(), await readRevokedKeys()]
    const latest = new Map<string, MachineCertificate>()
    for (const one of all) {
      const machine = machineOf(one)
      const key = keyIdOf(one.publicKey)
      if (shutOut.has(key)) continue
      const before = latest.get(machine)
      const isRenewal = before !== undefined && keyIdOf(before.certificate.publicKey) === key
      latest.set(machine, { machine, certificate: one, isRenewal })
    }
    return [...latest.values()]
  }

  return {
    certificate,
    createToken: (url, lifetimeMs, now = new Date(), role = 'agent') => {
      const terms = `${role === 'member' ? memberMark : ''}${Math.floor((now.getTime() + lifetimeMs) / 1000)}`
      return `${url}#${certificate.fingerprint}.${terms}.${proofOf(terms).toString('base64url')}`
    },
    async admit({ secret, request, machine, names, lifetimeMs, now = new Date() }) {
      const [terms = '', proof = ''] = secret.split('.')
      const shown = Buffer.from(proof, 'base64url')
      const expected = proofOf(terms)
      if (shown.length !== expected.length || !timingSafeEqual(shown, expected))
        throw refusal('the token is not of this cluster', 'make a new one')
      if (Number(terms.replace(memberMark, '')) * 1000 < now.getTime())
        throw refusal('the token has expired', 'make a new one')
      const asked = readRequest(request)
      const key = keyIdOf(asked.publicKey)
      if ((await readRevokedKeys()).has(key))
        throw refusal(`the key of machine ${machine} was shut out`, 'delete the key there, and join again')
      const before = (await machines()).find((one) => one.machine === machine)?.certificate
      if (before !== undefined && before.notAfter > now && keyIdOf(before.publicKey) !== key)
        throw refusal(`there is a machine ${machine} with another key`, 'if it was installed anew, revoke it first')
      return await keep(
        signRequest(authority, asked, { profile: roleIn(secret), subject: machine, names, lifetimeMs, now }),
      )
    },
    machines,
    async renew(old, lifetimeMs, now = new Date()) {
      const key = keyIdOf(old.publicKey)
      const past = (await readIssued()).filter(
        (one) => one.serial !== old.serial && one.notAfter < now && keyIdOf(one.publicKey) === key,
      )
      const made = await keep(renewCertificate(authority, old, { lifetimeMs, now }))
      await issued.remove(...past.map(({ serial }) => `${serial}.crt`))
      return made
    },
    async revoke(machine) {
      const found = (await readIssued()).filter((one) => machineOf(one) === machine)
      const [keys, before] = [new Map(found.map((one) => [keyIdOf(one.publicKey), one])), await readRevokedKeys()]
      const fresh = [...keys].filter(([key]) => !before.has(key))
      for (const [key, { pem }] of fresh) await revoked.create(`${key}.crt`, pem)
      return fresh.length
    },
    async revocationList(before, now = new Date()) {
      const shutOut = await readRevokedKeys()
      const serials = (await readIssued())
        .filter((one) => one.notAfter > now && shutOut.has(keyIdOf(one.publicKey)))
        .map(({ serial }) => serial)
      const news = serials.filter((serial) => before?.revoked.has(serial) !== true)
      if (before !== undefined && news.length === 0) return before
      return createRevocationList(authority, {
        revoked: [...(before?.revoked ?? []), ...news.map((serial) => [serial, {}] as const)],
        // Machines hear of a new list at once. An old one must not stop the cluster when the authority is gone.
        lifetimeMs: certificate.notAfter.getTime() - now.getTime(),
        // The time is its number, which has to grow: the clock of who made the one before may have been ahead.
        now: new Date(Math.max(now.getTime(), Number(before?.number ?? 0n) + 1)),
      })
    },
    async learn(one) {
      const isKnown = known.has(`${one.serial}.crt`) || (await issued.list()).includes(`${one.serial}.crt`)
      if (!isKnown && isMachineRole(roleOf(one)?.role) && isIssuedBy(one, certificate)) await keep(one)
    },
  }
}

const refusal = (message: string, hint: string): PkiError => new PkiError('pki/not-allowed', message, { hint })
const isCertificateFile = (name: string): boolean => /^[0-9a-f]+\.crt$/.test(name)
const machineOf = (certificate: Certificate): string => roleOf(certificate)?.holder ?? ''

/** Whoever has the authority's key can check a token, and nobody else can make one: the store has nothing to steal. */
function createProof(key: KeyObject): (terms: string) => Buffer {
  const secret = Buffer.from(hkdfSync('sha256', key.export({ type: 'pkcs8', format: 'der' }), '', 'join token', 32))
  return (terms) => createHmac('sha256', secret).update(terms).digest()
}
