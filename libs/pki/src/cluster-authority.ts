/**
 * The authority of a cluster, in a folder of one machine. Machines with a token get a certificate, which is renewed until somebody
 * shuts them out. What holds is what lies in the folder, so a daemon and a command line can work on it at the same time:
 *
 *     ca.crt  ca.key         the first authority; each rotation brings the next, ca-2.crt and ca-2.key, and removes the one before
 *     ca-2.signs             all machines believe it, so it issues the certificates
 *     awaited                the machines for which a rotation waits
 *     issued/SERIAL.crt      certificates of machines
 *     revoked/KEY.crt        one of each key that was shut out
 */
import { createHash, createHmac, hkdfSync, type KeyObject, randomBytes, timingSafeEqual } from 'node:crypto'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { isClusterError } from '@cluster/prelude'
import { type Authority, authorityOf, createAuthority, renewCertificate } from './authority.ts'
import { type Certificate, isIssuedBy, readCertificate, readCertificates } from './certificate.ts'
import { DepotFiles } from './depot-files.ts'
import { PkiError } from './errors.ts'
import { createKey, keyIdOf, readKey, renderKey } from './key.ts'
import { namesIssuer, oldestFirst, readOrNone, renderSuccession } from './machine-trust.ts'
import { readRequest, signRequest } from './request.ts'
import { createRevocationList, isListOf, type RevocationList } from './revocation.ts'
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

/** What a machine says that it has. */
export type MachineReport = { readonly certificate: Certificate; readonly authorities: readonly Certificate[] }

export type ClusterRotation = {
  /** `prepare`: machines learn the new authority. `sign`: they get certificates of it. Then the old one is dropped. */
  readonly step: 'prepare' | 'sign'
  /** What `noteAwaited` found last. */
  readonly awaited: readonly string[]
}

export type ClusterAuthority = {
  /** Of the authority that issues certificates now. */
  readonly certificate: Certificate
  /**
   * One line that lets machines join at `url` for a while, by default as agents. Nothing is kept of it.
   *
   * @param place of `placeOf`: the token is for that ID only, and lets one new key have it
   */
  readonly createToken: (url: string, lifetimeMs: number, now?: Date, role?: MachineRole, place?: string) => string
  /** Stands for the ID of a machine and all keys that have had it. Undefined: no key has. */
  readonly placeOf: (machine: string) => Promise<string | undefined>
  /**
   * The certificate for a machine that joins, with the role of its token. The same key may ask again. Units and metadata are bound
   * to IDs, so another key gets an ID only when its machine is revoked or has expired, and only by a token for that place.
   *
   * @throws `pki/not-allowed`, `pki/malformed`
   */
  readonly admit: (admission: Admission) => Promise<Certificate>
  readonly machines: () => Promise<readonly MachineCertificate[]>
  /** Whether a certificate is in the last third of its life, or of an authority that is being replaced. */
  readonly isDue: (certificate: Certificate, lifetimeMs: number, now: Date) => boolean
  /** The next certificate for the same key. */
  readonly renew: (certificate: Certificate, lifetimeMs: number, now?: Date) => Promise<Certificate>
  /** Shuts a machine out: its key never gets a certificate again. Gives how many keys that were. */
  readonly revoke: (machine: string) => Promise<number>
  /**
   * All that was shut out: one list for each authority.
   *
   * @param before the latest ones, whoever made them: they are given back while nothing changed, and nobody on them gets in again
   */
  readonly revocationLists: (before?: readonly RevocationList[], now?: Date) => Promise<readonly RevocationList[]>
  /**
   * Reads what machines report, and takes up certificates that it has issued when the folder was elsewhere: an old copy may
   * have come into use.
   *
   * @param reports by machine, as PEM: its certificate, then the authorities that it believes. False ones are left out
   */
  readonly learn: (reports: ReadonlyMap<string, string>) => Promise<ReadonlyMap<string, MachineReport>>
  /** Makes the next authority, unless a rotation is under way. */
  readonly beginRotation: () => Promise<void>
  /** Reads from the folder how far the rotation is. Undefined: none is under way. */
  readonly rotation: () => Promise<ClusterRotation | undefined>
  /** The machines that the next step would lock out. They are written down for `rotation`. */
  readonly noteAwaited: (reports: ReadonlyMap<string, MachineReport>, now: Date) => Promise<readonly string[]>
  /** Takes the next step. Only one process may do so. */
  readonly advanceRotation: () => Promise<void>
  /** Which authorities machines shall believe, signed, for `takeTrustNews`. Undefined: there has only ever been one. */
  readonly succession: () => string | undefined
}

/** What a token says. `secret` is for the authority at `url`, after that has shown the certificate with this fingerprint. */
export type JoinToken = {
  readonly url: string
  readonly fingerprint: string
  readonly secret: string
  readonly role: MachineRole
}

/** Three certificates are a third of it. More would only keep the authority busy. */
const reportLengthMax = 8192

/** Stands in front of the end of a token, where the proof covers it. */
const memberMark = 'store-'
const roleIn = (secret: string): MachineRole => (secret.startsWith(memberMark) ? 'member' : 'agent')

/** @throws `pki/malformed` */
export function readJoinToken(text: string): JoinToken {
  const [, url, fingerprint, secret] =
    /^(https:\/\/[^\s#]+)#([0-9a-f]{64})\.((?:store-)?\d{1,12}(?:-[0-9a-f]{32})?\.[\w-]{43})$/.exec(text.trim()) ?? []
  if (url === undefined || fingerprint === undefined || secret === undefined)
    throw new PkiError('pki/malformed', 'this is no token', { hint: 'copy the whole line, from https:// to its end' })
  return { url, fingerprint, secret, role: roleIn(secret) }
}

/** Makes the authority; the folder above must be there. @throws `pki/exists`, `pki/not-found` */
export async function createClusterAuthority(folder: string): Promise<ClusterAuthority> {
  const files = new DepotFiles(folder)
  const [generation = 1] = generationsIn(await files.list())
  await createGeneration(files, generation)
  return await openClusterAuthority(folder)
}

/** @throws `pki/not-found`, `pki/unsafe-mode` */
export async function openClusterAuthority(folder: string): Promise<ClusterAuthority> {
  const files = new DepotFiles(folder)
  let state = await readAuthorities(files)
  const refresh = async (): Promise<void> => {
    state = await readAuthorities(files, state)
  }
  const issued = new DepotFiles(join(folder, 'issued'))
  const revoked = new DepotFiles(join(folder, 'revoked'))
  const proofOf = (terms: string): Buffer => createProof(state.signer.key, terms)

  /** Certificates never change, so each is read once. */
  const known = new Map<string, Certificate>()
  const readIssued = async (): Promise<readonly Certificate[]> => {
    const names = (await issued.list()).filter(isCertificateFile)
    for (const name of names.filter((one) => !known.has(one))) {
      const text = await issued.read(name).catch(unlessGone)
      if (text !== undefined) known.set(name, readCertificate(text))
    }
    return names.flatMap((name) => known.get(name) ?? []).sort(oldestFirst(state.certificates))
  }
  const readRevokedKeys = async (): Promise<ReadonlySet<string>> =>
    new Set((await revoked.list()).filter(isCertificateFile).map((name) => name.replace(/\.crt$/, '')))
  const keep = async (made: Certificate): Promise<Certificate> => {
    await issued.create(`${made.serial}.crt`, made.pem)
    return made
  }
  const shutOutKeys = async (found: readonly Certificate[]): Promise<number> => {
    const [keys, before] = [new Map(found.map((one) => [keyIdOf(one.publicKey), one])), await readRevokedKeys()]
    const fresh = [...keys].filter(([key]) => !before.has(key))
    for (const [key, { pem }] of fresh) await revoked.create(`${key}.crt`, pem)
    return fresh.length
  }
  const readAwaited = async (): Promise<readonly string[]> =>
    (await files.read('awaited').catch(unlessGone))?.match(/\S+/g) ?? []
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
  const keysOf = async (machine: string): Promise<readonly string[]> =>
    (await readIssued()).filter((one) => machineOf(one) === machine).map((one) => keyIdOf(one.publicKey))

  const admit = async ({ secret, request, machine, names, lifetimeMs, now = new Date() }: Admission) => {
    const [terms = '', proof = ''] = secret.split('.')
    const shown = Buffer.from(proof, 'base64url')
    const expected = proofOf(terms)
    if (shown.length !== expected.length || !timingSafeEqual(shown, expected))
      throw refusal('the token is not of this cluster', 'make a new one')
    const [end, place] = terms.replace(memberMark, '').split('-')
    if (Number(end) * 1000 < now.getTime()) throw refusal('the token has expired', 'make a new one')
    const asked = readRequest(request)
    const key = keyIdOf(asked.publicKey)
    if ((await readRevokedKeys()).has(key))
      throw refusal(`the key of machine ${machine} was shut out`, `delete the key there, and ${replace(machine)}`)
    const before = (await machines()).find((one) => one.machine === machine)?.certificate
    const isHolder = before !== undefined && keyIdOf(before.publicKey) === key
    if (before !== undefined && before.notAfter > now && !isHolder)
      throw refusal(
        `there is a machine ${machine} with another key`,
        `if it was installed anew, revoke it, and ${replace(machine)}`,
      )
    const keys = await keysOf(machine)
    // The holder needs no token for its place, and may show again the one by which it came.
    const fitting = isHolder ? [keys, keys.filter((one) => one !== key), []] : [keys]
    if (!fitting.some((some) => place === placeAfter(machine, some))) {
      throw place === undefined
        ? refusal(`the ID ${machine} belongs to a machine that was revoked or has expired`, replace(machine))
        : refusal('the token is for another machine, or has been used', 'make a new one')
    }
    return await keep(
      await signRequest(state.signer, asked, { profile: roleIn(secret), subject: machine, names, lifetimeMs, now }),
    )
  }
  let lastAdmission: Promise<unknown> = Promise.resolve()

  return {
    get certificate() {
      return state.signer.certificate
    },
    createToken: (url, lifetimeMs, now = new Date(), role = 'agent', place = undefined) => {
      const end = Math.floor((now.getTime() + lifetimeMs) / 1000)
      const terms = `${role === 'member' ? memberMark : ''}${end}${place === undefined ? '' : `-${place}`}`
      return `${url}#${state.signer.certificate.fingerprint}.${terms}.${proofOf(terms).toString('base64url')}`
    },
    placeOf: async (machine) => placeAfter(machine, await keysOf(machine)),
    admit(admission) {
      // One after the other, or two keys could both find an ID free.
      const admitted = lastAdmission.then(() => admit(admission))
      lastAdmission = admitted.catch(() => undefined)
      return admitted
    },
    machines,
    isDue(one, lifetimeMs, now) {
      const { certificate } = state.signer
      // One that ends with its authority cannot get a longer life.
      const endsSoon = +one.notAfter - +now < lifetimeMs / 3 && one.notAfter < certificate.notAfter
      return endsSoon || !namesIssuer(one, certificate)
    },
    async renew(old, lifetimeMs, now = new Date()) {
      const key = keyIdOf(old.publicKey)
      const past = (await readIssued()).filter(
        (one) => one.serial !== old.serial && one.notAfter < now && keyIdOf(one.publicKey) === key,
      )
      const issuer = state.certificates.find((one) => namesIssuer(old, one))
      const made = await keep(await renewCertificate(state.signer, old, { issuer, lifetimeMs, now }))
      await issued.remove(...past.map(({ serial }) => `${serial}.crt`))
      for (const { serial } of past) known.delete(`${serial}.crt`)
      return made
    },
    revoke: async (machine) => shutOutKeys((await readIssued()).filter((one) => machineOf(one) === machine)),
    async revocationLists(before = [], now = new Date()) {
      const all = await readIssued()
      // An old copy of the folder does not know whom the others have shut out.
      await shutOutKeys(all.filter(({ serial }) => before.some((list) => list.revoked.has(serial))))
      const shutOut = await readRevokedKeys()
      const refused = all.filter((one) => one.notAfter > now && shutOut.has(keyIdOf(one.publicKey)))
      return await Promise.all(state.all.map((authority) => listOf(authority, refused, before, now)))
    },
    async learn(texts) {
      const serials = new Set((await readIssued()).map(({ serial }) => serial))
      const reports = new Map<string, MachineReport>()
      for (const [machine, text] of texts) {
        const [certificate, ...authorities] = readOrNone(readCertificates, text.slice(0, reportLengthMax))
        if (
          certificate === undefined ||
          !isMachineRole(roleOf(certificate)?.role) ||
          machineOf(certificate) !== machine
        )
          continue
        if (!serials.has(certificate.serial)) {
          // Once the new authority signs, whoever has the old key can bring in nobody.
          if (!isIssuedBy(certificate, state.signer.certificate)) continue
          await keep(certificate)
        }
        reports.set(machine, { certificate, authorities })
        // A thousand reports take a second: others have their turn in between.
        await setImmediate()
      }
      return reports
    },
    async beginRotation() {
      await refresh()
      if (state.next === undefined) await createGeneration(files, state.generation + 1)
      await refresh()
    },
    async rotation() {
      await refresh()
      return state.next && { step: state.signer === state.next ? 'sign' : 'prepare', awaited: await readAwaited() }
    },
    async noteAwaited(reports, now) {
      const { signer, next = signer } = state
      const isReady = ({ certificate, authorities }: MachineReport): boolean =>
        namesIssuer(certificate, signer.certificate) && authorities.some(({ pem }) => pem === next.certificate.pem)
      const ready = new Set([...reports].flatMap(([machine, report]) => (isReady(report) ? machine : [])))
      const awaited = (await machines()).flatMap(({ machine, certificate }) =>
        certificate.notAfter > now && !ready.has(machine) ? machine : [],
      )
      if (awaited.join() !== (await readAwaited()).join()) await files.overwrite('awaited', awaited.join('\n'))
      return awaited
    },
    async advanceRotation() {
      const { generation, signer, next } = state
      if (next === undefined) return
      const [old, coming] = [nameOf(generation), nameOf(generation + 1)]
      if (signer !== next) await files.create(`${coming}.signs`, '')
      else {
        // This alone ends the rotation.
        await files.remove(`${old}.crt`)
        await files.remove(`${old}.key`, `${old}.signs`, 'awaited')
      }
      await refresh()
    },
    succession: () => state.succession,
  }
}

/** The authorities in the folder. */
type Authorities = {
  /** The names of the files from which this was read. */
  readonly stamp: string
  /** The number of the oldest. */
  readonly generation: number
  readonly all: readonly Authority[]
  readonly certificates: readonly Certificate[]
  readonly signer: Authority
  readonly next: Authority | undefined
  readonly succession: string | undefined
}

async function readAuthorities(files: DepotFiles, before?: Authorities): Promise<Authorities> {
  const names = (await files.list()).filter((name) => /\.(crt|signs)$/.test(name))
  const stamp = names.join()
  if (before?.stamp === stamp) return before
  const read = async (name: string): Promise<Authority> =>
    authorityOf(
      readCertificate(await files.read(`${name}.crt`)),
      await readKey(await files.read(`${name}.key`, 'secret')),
    )
  const [generation = 1, following] = generationsIn(names)
  const oldest = await read(nameOf(generation))
  const next = following === undefined ? undefined : await read(nameOf(following))
  const all = next === undefined ? [oldest] : [oldest, next]
  const certificates = all.map(({ certificate }) => certificate)
  const signer = next !== undefined && names.includes(`${nameOf(generation + 1)}.signs`) ? next : oldest
  const succession = generation === 1 && next === undefined ? undefined : renderSuccession(certificates, oldest.key)
  return { stamp, generation, all, certificates, signer, next, succession }
}

async function createGeneration(files: DepotFiles, generation: number): Promise<void> {
  const name = nameOf(generation)
  // The key first: there is an authority as soon as its certificate is there. A crash may have left the key alone.
  if (!(await files.list()).includes(`${name}.key`))
    await files.create(`${name}.key`, renderKey(await createKey()), 'secret')
  const key = await readKey(await files.read(`${name}.key`, 'secret'))
  const subject = `cluster ${randomBytes(4).toString('hex')}`
  await files.create(`${name}.crt`, (await createAuthority({ subject, key, pathLength: 0 })).certificate.pem)
}

const nameOf = (generation: number): string => (generation === 1 ? 'ca' : `ca-${generation}`)
const generationsIn = (names: readonly string[]): readonly number[] =>
  names
    .filter((name) => /^ca(-\d+)?\.crt$/.test(name))
    .map((name) => Number(/\d+/.exec(name) ?? 1))
    .sort((one, other) => one - other)

async function listOf(
  authority: Authority,
  refused: readonly Certificate[],
  lists: readonly RevocationList[],
  now: Date,
): Promise<RevocationList> {
  const { certificate } = authority
  const before = lists.find((list) => isListOf(list, certificate))
  const news = refused.filter((one) => namesIssuer(one, certificate) && before?.revoked.has(one.serial) !== true)
  if (before !== undefined && news.length === 0) return before
  return await createRevocationList(authority, {
    revoked: [...(before?.revoked ?? []), ...news.map(({ serial }) => [serial, {}] as const)],
    // Machines hear of a new list at once. An old one must not stop the cluster when the authority is gone.
    lifetimeMs: certificate.notAfter.getTime() - now.getTime(),
    // The time is its number, which has to grow: the clock of who made the one before may have been ahead.
    now: new Date(Math.max(now.getTime(), Number(before?.number ?? 0n) + 1)),
  })
}

/** Another process may have removed a file since the folder was listed. */
function unlessGone(error: unknown): undefined {
  if (!isClusterError(error, 'pki/not-found')) throw error
}

const refusal = (message: string, hint: string): PkiError => new PkiError('pki/not-allowed', message, { hint })
const replace = (machine: string): string => `join by the line of "fleetctl token create --replace ${machine}"`
const isCertificateFile = (name: string): boolean => /^[0-9a-f]+\.crt$/.test(name)
const machineOf = (certificate: Certificate): string => roleOf(certificate)?.holder ?? ''

function placeAfter(machine: string, keys: readonly string[]): string | undefined {
  if (keys.length === 0) return undefined
  const text = [machine, ...new Set(keys.toSorted())].join()
  return createHash('sha256').update(text).digest('hex').slice(0, 32)
}

/** Whoever has the authority's key can check a token, and nobody else can make one: the store has nothing to steal. */
function createProof(key: KeyObject, terms: string): Buffer {
  const secret = Buffer.from(hkdfSync('sha256', key.export({ type: 'pkcs8', format: 'der' }), '', 'join token', 32))
  return createHmac('sha256', secret).update(terms).digest()
}
