/**
 * The operations of the cluster's CA. Every member has them: the state is in the store, and each change is a
 * compare-and-swap. What follows from a change, such as a new CRL, is the work of `authority-loop.ts`.
 */
import type { KeyObject } from 'node:crypto'
import { type Certificate, type RevocationList, readCertificate, readCsr, readRevocationLists } from '@cluster/pki'
import { computeKeyIdentifier, type MachineRole } from '@cluster/pki/internal'
import type { Clock } from '@cluster/prelude'
import { createSerialQueue } from '@cluster/prelude'
import { type Applicant, checkAddressScope, checkIdIsFree, refusal, useToken, verifyToken } from './admission.ts'
import { TrustError } from './errors.ts'
import { issueForRequest, issueRevocationLists } from './issue.ts'
import { advanceKeyring, createBackupKey, type Keyring, openKeyring, sealKeyring } from './keyring.ts'
import {
  addressInCertificate,
  emptyRecord,
  expiryOf,
  hasTooManyCertificates,
  isAddressTaken,
  withCertificate,
  withoutKey,
} from './ledger.ts'
import { readMachineCredentials } from './machine-trust.ts'
import {
  type CaRecord,
  caRecordName,
  createTrustTables,
  type MachineRecord,
  type TokenRecord,
  type TrustStore,
  type TrustTables,
} from './records.ts'
import type { MachineCredentialStorage } from './storage.ts'
import { generateJoinToken, tokenIdIn } from './token.ts'
import { parsePemOrEmpty } from './trust-bundle.ts'

/** The options of `createClusterAuthority`: the store that holds the CA, and this member's key and files. */
export type ClusterAuthorityOptions = TrustStore & {
  /** The private key of this member, which decrypts the CA's keys. */
  readonly machineKey: KeyObject
  /** The lifetime of new certificates. */
  readonly lifetimeMs: number
  readonly clock: Pick<Clock, 'nowMs'>
  /** This member's files. Its copy of the CA is put into a store that has none. */
  readonly storage: MachineCredentialStorage
}

/** The options of `ClusterAuthority.createToken`. The token expires after `lifetimeMs`. */
export type TokenOptions = {
  /** The join endpoint of a member. */
  readonly url: string
  /** Default: that of the first machine in `replaces`, or else `agent`. */
  readonly role?: MachineRole | undefined
  readonly lifetimeMs: number
  /** How many machines may join. With `replaces`, it is the number of those IDs. */
  readonly usesMax: number
  /** The revoked or expired machines whose IDs the joining machines take over. */
  readonly replaces?: readonly string[] | undefined
}

/** A token that can still be used or listed. It never includes the secret. */
export type TokenSummary = Pick<TokenRecord, 'role' | 'expiresAtMs' | 'usesMax'> & {
  readonly id: string
  /** The machines that joined with it. */
  readonly machines: readonly string[]
}

/** The input of `ClusterAuthority.admit`: a machine that asks for a certificate. */
export type AdmissionRequest = Omit<Applicant, 'keyId'> & {
  /** The `secret` of a join token. Without one, only a machine with a valid certificate is served, for its own key. */
  readonly secret: string | undefined
  /** A certificate request in PEM. Only its key is used. */
  readonly request: string
  /** The address for the certificate, as observed by the server and not as claimed by the machine. */
  readonly address: string
}

/** An admitted machine. `machine` differs from the requested ID if the token hands over another one. */
export type Admission = {
  readonly machine: string
  readonly role: MachineRole
  readonly certificate: Certificate
  readonly authorities: readonly Certificate[]
}

/** All methods throw `KvError` if the store fails, and `trust/no-key` if they need the CA's key and this member lacks it. */
export type ClusterAuthority = {
  /** Returns the token's text, which is not stored. @throws `trust/refused` if `replaces` names an ID that is not vacant */
  readonly createToken: (
    options: TokenOptions,
  ) => Promise<{ readonly id: string; readonly text: string; readonly role: MachineRole }>
  /** The join tokens, without their secrets. */
  readonly listTokens: () => Promise<readonly TokenSummary[]>
  /** Returns whether the token existed. The machines that joined with it stay. */
  readonly cancelToken: (id: string) => Promise<boolean>
  /** The role that a token gives. It is not used up. @throws `trust/refused` */
  readonly verifyToken: (secret: string) => Promise<MachineRole>
  /** Issues a certificate. A repeated request with the same key succeeds. @throws `trust/refused`, `trust/key-refused`, PkiError */
  readonly admit: (request: AdmissionRequest) => Promise<Admission>
  /** The ID under which `admit` would admit the machine. It writes nothing. @throws as `admit` would */
  readonly previewAdmission: (request: AdmissionRequest) => Promise<string>
  /** The fingerprints of the CAs that the cluster has had, as far as this member knows, oldest first. */
  readonly caHistory: () => Promise<readonly string[]>
  /**
   * Revokes a machine's key for good, and cancels each token that the machine has used. Returns false if no machine has
   * had that ID.
   *
   * @param keep `identity` keeps the machine's labels and units for a successor
   */
  readonly revoke: (machine: string, keep: 'nothing' | 'identity') => Promise<boolean>
  /** Makes every certificate due for renewal now. */
  readonly renewAll: () => Promise<void>
  /** Cancels all tokens, and creates the next CA unless a rotation is in progress. Returns the fingerprint of that CA. */
  readonly beginRotation: () => Promise<string>
  /** The current CRLs, one per CA. */
  readonly revocationLists: () => Promise<readonly RevocationList[]>
  /** The decrypted CA. */
  readonly keyring: () => Promise<Keyring>
  /** Adds a key for which later backups are encrypted. Returns it, and the earlier keys on the following lines. */
  readonly replaceBackupKey: () => Promise<string>
}

/** Opens the CA that is in the store. */
export function createClusterAuthority(options: ClusterAuthorityOptions): ClusterAuthority {
  const { machineKey, clock } = options
  const tables = createTrustTables(options)
  const { tokens, machines } = tables
  // Machines that join at once would otherwise compete for the record of their token.
  const oneAtATime = createSerialQueue()
  // A read goes through Raft while this member uses the others, so strangers get one at a time.
  const forStrangers = createSerialQueue()
  const keyring = async (): Promise<Keyring> => requireKeyring(await readOrSeedCa(tables, options.storage), machineKey)
  const changeKeyring = async (change: (old: Keyring) => Promise<Keyring | undefined>): Promise<void> => {
    await tables.ca.update(caRecordName, async (record) => {
      const next = await change(await requireKeyring(record, machineKey))
      return next && (await sealKeyring(next, recipientsAmong(await machines.list(), machineKey)))
    })
  }

  return {
    keyring,
    async createToken({ url, lifetimeMs, usesMax, ...wanted }) {
      const predecessorOf = async (machine: string) => vacantPlace(machine, await machines.get(machine), clock.nowMs())
      const replaces = await Promise.all([...new Set(wanted.replaces)].map(predecessorOf))
      const role = wanted.role ?? replaces[0]?.role ?? 'agent'
      const certificates = (await keyring()).authorities.map(({ certificate }) => certificate)
      const { id, hash, text } = generateJoinToken(url, certificates, role)
      const limits = { expiresAtMs: clock.nowMs() + lifetimeMs, usesMax: replaces.length || usesMax }
      const record = {
        hash,
        role,
        ...limits,
        uses: [],
        replaces: replaces.map(({ machine, hostName }) => ({ machine, hostName })),
      }
      await tokens.update(id, () => record, { ttlSeconds: Math.ceil(lifetimeMs / 1000) })
      return { id, text, role }
    },
    listTokens: async () =>
      [...(await tokens.list())].map(([id, { role, expiresAtMs, usesMax, uses }]) => {
        return { id, role, expiresAtMs, usesMax, machines: uses.map(({ machine }) => machine) }
      }),
    cancelToken: (id) => tokens.delete(id),
    async verifyToken(secret) {
      const id = tokenIdIn(secret)
      return verifyToken(id === undefined ? undefined : await forStrangers(() => tokens.get(id)), secret, clock.nowMs())
        .role
    },
    async admit(request) {
      const proof = await forStrangers(() => authenticate(tables, request, clock.nowMs()))
      return await oneAtATime(async () => await admit(options, tables, await keyring(), request, proof))
    },
    async previewAdmission(request) {
      const proof = await forStrangers(() => authenticate(tables, request, clock.nowMs()))
      return await oneAtATime(async () => await previewAdmission(options, tables, await keyring(), request, proof))
    },
    caHistory: async () => (await options.storage.readCaHistory?.()) ?? [],
    async revoke(machine, keep) {
      // A thief finds these tokens on the machine. They go first, so that no failure leaves a revoked machine with one.
      for (const [id, { uses }] of await tokens.list())
        if (uses.some((use) => use.machine === machine)) await tokens.delete(id)
      const revoked = await machines.update(
        machine,
        async (record) => record && revokedRecord(withExposedCa(record, await tables.ca.get(caRecordName)), keep),
      )
      return revoked !== undefined
    },
    async revocationLists() {
      const published = parsePemOrEmpty(readRevocationLists, (await options.kv.get(tables.keys.revocationLists))?.value)
      const revoked = [...(await machines.list()).values()].flatMap((record) => record.revoked)
      return await issueRevocationLists(await keyring(), revoked, published, clock.nowMs())
    },
    async renewAll() {
      const markDue = (machine: string) =>
        machines.update(machine, (old) => old?.current && { ...old, current: { ...old.current, renewAtMs: 0 } })
      // The writes of a batch share one flush of the store.
      for (const left = [...(await machines.list()).keys()]; left.length > 0;)
        await Promise.all(left.splice(0, 64).map(markDue))
    },
    async beginRotation() {
      // Otherwise the holder of a leaked token could add machines for which the rotation would wait.
      for (const id of (await tokens.list()).keys()) await tokens.delete(id)
      await changeKeyring(async (old) => {
        if (old.authorities.length > 1) return undefined
        return await advanceKeyring(old, new Date(clock.nowMs()))
      })
      const [first, next = first] = (await keyring()).authorities
      return next.certificate.fingerprint
    },
    async replaceBackupKey() {
      const next = await createBackupKey()
      await changeKeyring(async (old) => ({ ...old, backupKey: `${next}\n${old.backupKey}` }))
      return (await keyring()).backupKey
    },
  }
}

/** The CA in the store. A store without one, as that of a new cluster, gets this member's copy. */
export async function readOrSeedCa(
  { ca }: TrustTables,
  storage: MachineCredentialStorage,
  signal?: AbortSignal,
): Promise<CaRecord | undefined> {
  const stored = await ca.get(caRecordName, signal)
  const local = stored === undefined ? await storage.readAuthority() : undefined
  return local === undefined ? stored : await ca.update(caRecordName, (raced) => raced ?? local.ca, { signal })
}

export const revokedRecord = (record: MachineRecord, keep: 'nothing' | 'identity'): MachineRecord => ({
  ...withoutKey(record),
  cleanup: { keep, address: record.current?.address ?? '', role: (record.current ?? record.former)?.role },
})

/**
 * The record of a machine that is about to be revoked. A member has the key of the CA that a running rotation leads to,
 * so the end of that rotation must not count as a replacement of the CA.
 */
export function withExposedCa(record: MachineRecord, ca: CaRecord | undefined): MachineRecord {
  const next = ca?.certificates[1]
  if (next === undefined || record.current?.role !== 'member') return record
  return { ...record, exposedCa: readCertificate(next).fingerprint }
}

/** The public keys for which the CA is encrypted: those of the members that are not revoked. */
export function recipientsAmong(
  records: ReadonlyMap<string, MachineRecord>,
  machineKey: KeyObject,
): readonly KeyObject[] {
  const all = [...records.values()]
  const members = all.flatMap(({ current }) => (current?.role === 'member' ? current : []))
  const keys = members.map(({ certificate }) => readCertificate(certificate).publicKey)
  // The first machine is not in the ledger until its first report has been imported.
  const keyId = computeKeyIdentifier(machineKey)
  const isKnown = all.some(({ current, revokedKeyIds }) => current?.keyId === keyId || revokedKeyIds.includes(keyId))
  return isKnown ? keys : [...keys, machineKey]
}

async function requireKeyring(record: CaRecord | undefined, machineKey: KeyObject): Promise<Keyring> {
  const keyring = record && (await openKeyring(record, machineKey))
  if (keyring !== undefined) return keyring
  throw new TrustError('trust/no-key', "this member does not have the key of the cluster's CA", {
    hint: 'a new member gets it within seconds; otherwise use another member, and see "fleetctl status"',
  })
}

/** The role and the host name that an ID had. @throws `trust/refused` unless its machine is revoked or has expired */
function vacantPlace(machine: string, record: MachineRecord | undefined, nowMs: number) {
  if (record === undefined)
    throw refusal(`no machine has had the ID ${machine}`, 'give all 32 digits; a new machine needs no --replace')
  if (record.current !== undefined && expiryOf(record.current) > nowMs)
    throw refusal(
      `machine ${machine} has a valid certificate`,
      `to revoke it first: fleetctl machine replace ${machine}`,
    )
  const { role, hostName } = record.current ?? record.former ?? {}
  return { machine, role, hostName }
}

/** Checks the token, or else that the request is signed by the key of a known machine. It costs one read and one signature. */
async function authenticate(
  { tokens, machines }: TrustTables,
  { secret, machine, request }: AdmissionRequest,
  nowMs: number,
) {
  const tokenId = secret === undefined ? undefined : tokenIdIn(secret)
  const known = secret === undefined ? (await machines.get(machine))?.current : undefined
  const token =
    secret === undefined ? undefined : verifyToken(tokenId ? await tokens.get(tokenId) : undefined, secret, nowMs)
  const role = (token ?? known)?.role
  if (role === undefined) throw needsToken()
  const csr = readCsr(request)
  const keyId = computeKeyIdentifier(csr.publicKey)
  if (known !== undefined && known.keyId !== keyId) throw needsToken()
  if (role === 'member' && csr.publicKey.asymmetricKeyType !== 'ec')
    throw refusal('a member needs an ECDSA key', 'delete machine.key in trust_dir, and paste the line again')
  return { tokenId, role, csr, keyId }
}

type Proof = Awaited<ReturnType<typeof authenticate>>

async function admit(
  options: ClusterAuthorityOptions,
  { tokens, machines }: TrustTables,
  keyring: Keyring,
  { secret, address, machine: wanted, hostName }: AdmissionRequest,
  { tokenId, role, csr, keyId }: Proof,
): Promise<Admission> {
  const time = { nowMs: options.clock.nowMs(), lifetimeMs: options.lifetimeMs }
  const { nowMs } = time
  await checkAddress(options, address)
  let machine = wanted
  // The use is counted first. If the next write fails, the same key can repeat its request.
  const token =
    tokenId === undefined || secret === undefined
      ? undefined
      : await tokens.update(tokenId, async (stored) => {
          const used = useToken(
            verifyToken(stored, secret, nowMs),
            { machine: wanted, keyId, hostName },
            await machines.list(),
            nowMs,
          )
          machine = used.machine
          return used.token
        })
  const written = await machines.update(machine, async (record = emptyRecord) => {
    if (await keepsCertificate(machines, keyring, record, { machine, keyId, role, address, token, nowMs }))
      return record
    const current = credentialOfKey(record, keyId)
    const origin = current ?? { joinedAtMs: nowMs, token: tokenId }
    return withCertificate(
      record,
      { ...origin, role, hostName },
      await issueForRequest(keyring, csr, { machine, role, address }, time),
    )
  })
  const authorities = keyring.authorities.map(({ certificate }) => certificate)
  return { machine, role, certificate: readCertificate(written?.current?.certificate ?? ''), authorities }
}

/** Makes the checks of `admit` on what is stored, and returns the ID that the machine would get. */
async function previewAdmission(
  options: ClusterAuthorityOptions,
  { tokens, machines }: TrustTables,
  keyring: Keyring,
  { secret, address, machine: wanted, hostName }: AdmissionRequest,
  { tokenId, role, keyId }: Proof,
): Promise<string> {
  const nowMs = options.clock.nowMs()
  await checkAddress(options, address)
  const applicant = { machine: wanted, keyId, hostName }
  const { machine, token } =
    tokenId === undefined || secret === undefined
      ? { machine: wanted, token: undefined }
      : useToken(verifyToken(await tokens.get(tokenId), secret, nowMs), applicant, await machines.list(), nowMs)
  const record = (await machines.get(machine)) ?? emptyRecord
  await keepsCertificate(machines, keyring, record, { machine, keyId, role, address, token, nowMs })
  return machine
}

const checkAddress = async ({ storage }: ClusterAuthorityOptions, address: string): Promise<void> =>
  checkAddressScope(address, addressInCertificate((await readMachineCredentials(storage)).certificate))

const credentialOfKey = ({ current }: MachineRecord, keyId: string) => (current?.keyId === keyId ? current : undefined)

type Claim = Applicant & {
  readonly role: MachineRole
  readonly address: string
  readonly token: TokenRecord | undefined
  readonly nowMs: number
}

/** Whether the recorded certificate serves as it is; otherwise the machine may have a new one. @throws `trust/refused` */
async function keepsCertificate(
  machines: TrustTables['machines'],
  keyring: Keyring,
  record: MachineRecord,
  { machine, keyId, role, address, token, nowMs }: Claim,
): Promise<boolean> {
  const current = credentialOfKey(record, keyId)
  if (token === undefined && (current === undefined || expiryOf(current) < nowMs)) throw needsToken()
  if (record.revokedKeyIds.includes(keyId)) throw needsToken()
  if (token !== undefined && record !== emptyRecord) checkIdIsFree({ machine, keyId }, record, token, nowMs)
  // Repeated requests must not grow the ledger, and later the CRL.
  const isSigned = current?.issued.at(-1)?.ca === keyring.signer.certificate.fingerprint
  if (current?.role === role && current.address === address && current.renewAtMs > nowMs && isSigned) return true
  if (current !== undefined && hasTooManyCertificates(current, nowMs))
    throw refusal(
      `machine ${machine} has had too many certificates`,
      `on a member: fleetctl machine replace ${machine}`,
    )
  // A container's requests come from the address of its machine, so a stolen key alone must not get that address.
  const isUnapprovedMove = token === undefined && role === 'agent' && current?.address !== address
  if (isUnapprovedMove && isAddressTaken(await machines.list(), address))
    throw refusal(
      `another machine has a certificate for ${address}`,
      'if this machine has that address too, paste the output of "fleetctl token create" here',
    )
  return false
}

const needsToken = (): TrustError =>
  refusal('this machine has no valid certificate of this cluster', 'paste the output of "fleetctl token create" here')
