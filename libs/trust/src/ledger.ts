/** The CA's record of the certificates that it has issued and the keys that it has revoked. */
import { type Certificate, computeKeyIdentifier, readCertificate, readCertificateRole } from '@cluster/pki'
import { getOrCreate, isClusterError } from '@cluster/prelude'
import { compareByCaAgeThenExpiry } from './machine-trust.ts'
import type { AuthorityStorage } from './storage.ts'

/** The latest certificate of a machine that is not revoked. */
export type MachineCertificate = {
  readonly machine: string
  readonly certificate: Certificate
  /** Whether it replaces an older certificate for the same key, which the machine may still be using. */
  readonly isRenewal: boolean
}

export type CertificateLedger = ReturnType<typeof createCertificateLedger>

/** Creates the record of issued certificates and revoked keys. `authorities` returns the current CAs, oldest first. */
export function createCertificateLedger(storage: AuthorityStorage, authorities: () => readonly Certificate[]) {
  /** By file name. Certificates are immutable, so each file is parsed once. */
  const cache = new Map<string, Certificate>()
  const issued = async (): Promise<readonly Certificate[]> => {
    const names = (await storage.issued.list()).filter(isCertificateFile)
    for (const name of names.filter((one) => !cache.has(one))) {
      const text = await storage.issued.read(name).catch(ignoreNotFound)
      if (text !== undefined) cache.set(name, readCertificate(text))
    }
    return names.flatMap((name) => cache.get(name) ?? []).sort(compareByCaAgeThenExpiry(authorities()))
  }
  const revokedKeyIds = async (): Promise<ReadonlySet<string>> =>
    new Set((await storage.revoked.list()).filter(isCertificateFile).map((name) => name.replace(/\.crt$/, '')))

  return {
    /** Lists the issued certificates, oldest first. */
    issued,
    revokedKeyIds,
    issuedTo: async (machine: string): Promise<readonly Certificate[]> =>
      (await issued()).filter((one) => machineIdInCert(one) === machine),
    async machines(): Promise<readonly MachineCertificate[]> {
      const [all, revoked] = [await issued(), await revokedKeyIds()]
      const latest = new Map<string, MachineCertificate>()
      for (const certificate of all) {
        const [machine, keyId] = [machineIdInCert(certificate), certificateKeyId(certificate)]
        if (revoked.has(keyId)) continue
        const previous = latest.get(machine)
        const isRenewal = previous !== undefined && certificateKeyId(previous.certificate) === keyId
        latest.set(machine, { machine, certificate, isRenewal })
      }
      return [...latest.values()]
    },
    async add(certificate: Certificate): Promise<Certificate> {
      await storage.issued.create(`${certificate.serial}.crt`, certificate.pem)
      return certificate
    },
    async remove(certificates: readonly Certificate[]): Promise<void> {
      const names = certificates.map(({ serial }) => `${serial}.crt`)
      await storage.issued.remove(...names)
      for (const name of names) cache.delete(name)
    },
    /** Revokes the keys of these certificates. Returns how many were not revoked before. */
    async revokeKeys(certificates: readonly Certificate[]): Promise<number> {
      const [byKeyId, revoked] = [
        new Map(certificates.map((one) => [certificateKeyId(one), one])),
        await revokedKeyIds(),
      ]
      const added = [...byKeyId].filter(([keyId]) => !revoked.has(keyId))
      for (const [keyId, { pem }] of added) await storage.revoked.create(`${keyId}.crt`, pem)
      return added.length
    },
  }
}

/** The machine ID in a certificate's role, or an empty string. */
export const machineIdInCert = (certificate: Certificate): string => readCertificateRole(certificate)?.holder ?? ''

const keyIds = new WeakMap<Certificate, string>()

/** The ID of a certificate's key. Cached, because the CA compares the keys of all machines every second. */
export const certificateKeyId = (certificate: Certificate): string =>
  getOrCreate(keyIds, certificate, () => computeKeyIdentifier(certificate.publicKey))

/** Rethrows every error except `pki/not-found`: another process may remove a file after the directory was listed. */
export function ignoreNotFound(error: unknown): undefined {
  if (!isClusterError(error, 'pki/not-found')) throw error
}

const isCertificateFile = (name: string): boolean => /^[0-9a-f]+\.crt$/.test(name)
