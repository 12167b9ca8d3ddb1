/** Adapts `@cluster/trust` to the ports of fleet's API. Only times change their form. */

import type { AuthorityPort } from '@cluster/fleet'
import type { FleetAuthority, FleetCertificate } from '@cluster/fleet-api'
import type { TrustMember, TrustStatus } from '@cluster/trust'

const timeOf = (timeMs: number): string => new Date(timeMs).toISOString()

export const certificatesOf = ({ certificates, ca, isCaExposed }: TrustStatus): readonly FleetCertificate[] =>
  certificates.map(({ notAfterMs, joinedAtMs, backup, ...certificate }) => ({
    ...certificate,
    notAfter: timeOf(notAfterMs),
    joinedAt: timeOf(joinedAtMs),
    caNotAfter: timeOf(ca.notAfterMs),
    ...(isCaExposed && { isCaExposed }),
    backup: backup && {
      at: backup.atMs === undefined ? undefined : timeOf(backup.atMs),
      isOverdue: backup.isOverdue,
      error: backup.error,
    },
  }))

type Parts = {
  readonly machine: string
  readonly member: TrustMember
  readonly readStatus: (signal?: AbortSignal) => Promise<TrustStatus>
  /** This member's join endpoint. */
  readonly url: string
}

export function createAuthorityPort({ machine, member, readStatus, url }: Parts): AuthorityPort {
  const { authority } = member
  return {
    machine,
    async status(signal): Promise<FleetAuthority> {
      const status = await readStatus(signal)
      const { ca, isRotating, revoking } = status
      return { fingerprint: ca.fingerprint, isRotating, revoking, certificates: certificatesOf(status) }
    },
    listTokens: async () =>
      (await authority.listTokens()).map(({ expiresAtMs, ...token }) => ({ ...token, expiresAt: timeOf(expiresAtMs) })),
    async createToken({ role, minutes, uses, replaces }) {
      const { text, ...token } = await authority.createToken({
        url,
        role,
        lifetimeMs: minutes * 60_000,
        usesMax: uses,
        replaces,
      })
      return { ...token, token: text }
    },
    cancelToken: authority.cancelToken,
    checkKey: authority.keyring,
    revoke: authority.revoke,
    renewAll: authority.renewAll,
    beginRotation: authority.beginRotation,
    createBackup: member.createBackup,
    saveBackup: member.saveBackup,
    backupKey: async () => (await authority.keyring()).backupKey,
    async replaceBackupKey() {
      const keys = await authority.replaceBackupKey()
      // The caller must get the key even if this fails. `status` reports a failed backup.
      await member.saveBackup().catch(() => undefined)
      return keys
    },
  }
}
