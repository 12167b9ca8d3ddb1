/** The cluster's CA, which runs on one machine. It admits machines that have a token, and renews their certificates until they are revoked. */

import { setImmediate } from 'node:timers/promises'
import {
  type Certificate,
  hasIssuerName,
  isIssuedBy,
  isMachineRole,
  type MachineRole,
  type RevocationList,
  readCertificateRole,
  readCertificates,
  renewCertificate,
} from '@cluster/pki'
import { type AdmissionRequest, admitMachine, hashMachineKeyHistory } from './admission.ts'
import {
  advanceCaRotation,
  createCaGeneration,
  parseCaGenerationNumbers,
  readCaGenerations,
  rotationWaitListFile,
} from './generations.ts'
import {
  type CertificateLedger,
  certificateKeyId,
  createCertificateLedger,
  ignoreNotFound,
  type MachineCertificate,
  machineIdInCert,
} from './ledger.ts'
import { buildRevocationLists } from './revocation.ts'
import type { AuthorityStorage } from './storage.ts'
import { signJoinToken } from './token.ts'
import { parsePemOrEmpty } from './trust-bundle.ts'

/** The certificate that a machine reports to be using, and the CAs that it trusts. */
export type MachineCertificateReport = {
  readonly certificate: Certificate
  readonly authorities: readonly Certificate[]
}

/** The state of a CA rotation. */
export type CaRotationStatus = {
  /** `prepare`: machines begin to trust the new CA. `sign`: it reissues their certificates; then the old is removed. */
  readonly step: 'prepare' | 'sign'
  /** The machines that have yet to complete this rotation step, as last saved by `recordPendingMachines`. */
  readonly pending: readonly string[]
}

/** The operations of the cluster's CA. */
export type ClusterAuthority = {
  /** The certificate of the CA that currently issues certificates. */
  readonly certificate: Certificate
  /**
   * A token with which machines can join at `url` until it expires, by default as agents.
   *
   * @param binding from `bindingOf`: the token is then valid only for that machine ID, and for one new key
   */
  readonly createToken: (url: string, lifetimeMs: number, now?: Date, role?: MachineRole, binding?: string) => string
  /** The value that binds a token to an existing machine ID. Undefined if no machine has had that ID. */
  readonly bindingOf: (machine: string) => Promise<string | undefined>
  /**
   * Issues the certificate of a joining machine, with the role of its token. A repeated request with the same key succeeds.
   *
   * @throws `pki/not-allowed`, `pki/malformed`
   */
  readonly admit: (admission: AdmissionRequest) => Promise<Certificate>
  readonly machines: () => Promise<readonly MachineCertificate[]>
  /** Whether a certificate is in the last third of its lifetime, or was issued by a CA that is being replaced. */
  readonly needsRenewal: (certificate: Certificate, lifetimeMs: number, now: Date) => boolean
  /** Issues a new certificate for the same key. */
  readonly renew: (certificate: Certificate, lifetimeMs: number, now?: Date) => Promise<Certificate>
  /** Revokes all keys that a machine has had; they never get a certificate again. Returns the number of newly revoked keys. */
  readonly revoke: (machine: string) => Promise<number>
  /**
   * The current CRLs, one per CA.
   *
   * @param published the latest known CRLs. They are returned unchanged if nothing was revoked since, and their entries are kept
   */
  readonly revocationLists: (published?: readonly RevocationList[], now?: Date) => Promise<readonly RevocationList[]>
  /**
   * Parses the machines' reports, and drops invalid ones. Certificates of this CA that the ledger lacks are added to it, because
   * the CA may have been restored from a backup.
   *
   * @param reports PEM by machine ID: the machine's certificate, then the CAs that it trusts
   */
  readonly importReports: (
    reports: ReadonlyMap<string, string>,
  ) => Promise<ReadonlyMap<string, MachineCertificateReport>>
  /** Creates the next CA, unless a rotation is in progress. */
  readonly beginRotation: () => Promise<void>
  /** Reloads the CAs, and returns the state of the rotation. Undefined if none is in progress. */
  readonly rotation: () => Promise<CaRotationStatus | undefined>
  /** Returns the machines that the next CA rotation step would lock out, and saves the list for `rotation()`. */
  readonly recordPendingMachines: (
    reports: ReadonlyMap<string, MachineCertificateReport>,
    now: Date,
  ) => Promise<readonly string[]>
  /** Takes the next step of the rotation. Only one process may call this. */
  readonly advanceRotation: () => Promise<void>
  /** The signed list of CAs, for `applyTrustUpdate`. Undefined before the first rotation. */
  readonly trustBundle: () => string | undefined
}

/** Creates the CA of a new cluster. @throws `pki/exists` */
export async function initClusterAuthority(storage: AuthorityStorage): Promise<ClusterAuthority> {
  const [generation = 1] = parseCaGenerationNumbers(await storage.root.list())
  await createCaGeneration(storage.root, generation)
  return await loadClusterAuthority(storage)
}

/** Loads an existing CA. @throws `pki/not-found`, `pki/unsafe-mode` */
export async function loadClusterAuthority(storage: AuthorityStorage): Promise<ClusterAuthority> {
  const { root } = storage
  let state = await readCaGenerations(root)
  const reload = async (): Promise<void> => {
    state = await readCaGenerations(root, state)
  }
  const ledger = createCertificateLedger(storage, () => state.certificates)
  const readPending = async (): Promise<readonly string[]> =>
    (await root.read(rotationWaitListFile).catch(ignoreNotFound))?.match(/\S+/g) ?? []
  let lastAdmission: Promise<unknown> = Promise.resolve()

  return {
    get certificate() {
      return state.signer.certificate
    },
    createToken: (url, lifetimeMs, now = new Date(), role = 'agent', binding = undefined) =>
      signJoinToken(state.signer, url, { role, expiresAtMs: now.getTime() + lifetimeMs, binding }),
    bindingOf: async (machine) =>
      hashMachineKeyHistory(machine, (await ledger.issuedTo(machine)).map(certificateKeyId)),
    admit(admission) {
      // Admissions run one at a time. Otherwise two keys could both find the same ID free.
      const admitted = lastAdmission.then(() => admitMachine(state.signer, ledger, admission))
      lastAdmission = admitted.catch(() => undefined)
      return admitted
    },
    machines: ledger.machines,
    needsRenewal(one, lifetimeMs, now) {
      const { certificate } = state.signer
      // A certificate that expires together with its CA cannot be extended.
      const expiresSoon = +one.notAfter - +now < lifetimeMs / 3 && one.notAfter < certificate.notAfter
      return expiresSoon || !hasIssuerName(one, certificate)
    },
    async renew(old, lifetimeMs, now = new Date()) {
      const expired = (await ledger.issued()).filter(
        (one) => one.serial !== old.serial && one.notAfter < now && certificateKeyId(one) === certificateKeyId(old),
      )
      const issuer = state.certificates.find((one) => hasIssuerName(old, one))
      const renewed = await ledger.add(await renewCertificate(state.signer, old, { issuer, lifetimeMs, now }))
      await ledger.remove(expired)
      return renewed
    },
    revoke: async (machine) => ledger.revokeKeys(await ledger.issuedTo(machine)),
    revocationLists: (published = [], now = new Date()) => buildRevocationLists(state.all, ledger, published, now),
    importReports: (texts) => importReports(texts, ledger, state.signer.certificate),
    async beginRotation() {
      await reload()
      if (state.next === undefined) await createCaGeneration(root, state.oldest + 1)
      await reload()
    },
    async rotation() {
      await reload()
      return state.next && { step: state.signer === state.next ? 'sign' : 'prepare', pending: await readPending() }
    },
    async recordPendingMachines(reports, now) {
      const { signer, next = signer } = state
      const isReady = ({ certificate, authorities }: MachineCertificateReport): boolean =>
        hasIssuerName(certificate, signer.certificate) && authorities.some(({ pem }) => pem === next.certificate.pem)
      const ready = new Set([...reports].flatMap(([machine, report]) => (isReady(report) ? machine : [])))
      const pending = (await ledger.machines()).flatMap(({ machine, certificate }) =>
        certificate.notAfter > now && !ready.has(machine) ? machine : [],
      )
      if (pending.join() !== (await readPending()).join())
        await root.overwrite(rotationWaitListFile, pending.join('\n'))
      return pending
    },
    async advanceRotation() {
      await advanceCaRotation(root, state)
      await reload()
    },
    trustBundle: () => state.trustBundle,
  }
}

/** Size limit of the PEM in which a machine reports its certificates: three times the usual, to bound parsing work. */
const reportLengthMax = 8192

async function importReports(texts: ReadonlyMap<string, string>, ledger: CertificateLedger, signer: Certificate) {
  const serials = new Set((await ledger.issued()).map(({ serial }) => serial))
  const reports = new Map<string, MachineCertificateReport>()
  for (const [machine, text] of texts) {
    const [certificate, ...authorities] = parsePemOrEmpty(readCertificates, text.slice(0, reportLengthMax))
    if (
      certificate === undefined ||
      !isMachineRole(readCertificateRole(certificate)?.role) ||
      machineIdInCert(certificate) !== machine
    )
      continue
    if (!serials.has(certificate.serial)) {
      // Accept only the signing CA's certificates, so a stolen old CA key cannot add machines after a rotation.
      if (!isIssuedBy(certificate, signer)) continue
      await ledger.add(certificate)
    }
    reports.set(machine, { certificate, authorities })
    // Verifying the certificates of a thousand machines takes seconds, so yield to the event loop between them.
    await setImmediate()
  }
  return reports
}
