/** The checks of the machines' certificates, of the CA, and of backups. Pure. */
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'
import { certificateProblem } from './problem-text.ts'

/** Certificates that were not renewed. That of a machine that is down is not renewed, and cannot be once it has expired. */
export const certificateProblems = ({ certificates, machines, nowMs }: ClusterFacts): readonly ClusterProblem[] =>
  certificates.flatMap(({ machineId: about, notAfter, isOverdue, role, hasCurrentCrl }) => {
    // A member renews its own certificate when it starts.
    const needsToken = role !== 'member'
    // Checked first: after a power cut of the whole cluster, the store lists an agent until its TTL ends.
    if (needsToken && isOverdue && Date.parse(notAfter) < nowMs)
      return certificateProblem({ code: 'certificate-expired', about, notAfter })
    const isUp = machines.has(about)
    if (isUp && hasCurrentCrl === false) return certificateProblem({ code: 'revocations-unconfirmed', about })
    if (!isOverdue) return []
    if (isUp) return certificateProblem({ code: 'certificate-not-renewed', about, notAfter })
    return needsToken ? certificateProblem({ code: 'certificate-expiring', about, notAfter }) : []
  })

/** A rotation is advised this long before the CA expires. */
const caWarningMs = 90 * 24 * 3_600_000

/** Members without the CA's key, a CA that is exposed or about to expire, and machines that a rotation waits for. */
export function authorityProblems({ certificates, machines, nowMs }: ClusterFacts): readonly ClusterProblem[] {
  const keyless = certificates.filter(({ machineId, hasCaKey }) => machines.has(machineId) && hasCaKey === false)
  const awaited = certificates.filter(({ holdsUpRotation }) => holdsUpRotation === true)
  const caNotAfter = certificates[0]?.caNotAfter
  const expiring = caNotAfter !== undefined && Date.parse(caNotAfter) - nowMs < caWarningMs ? [caNotAfter] : []
  return [
    ...keyless.map(({ machineId }) => certificateProblem({ code: 'ca-key-missing', about: machineId })),
    ...awaited.map(({ machineId: id }) =>
      certificateProblem({ code: 'rotation-waits', about: id, isUp: machines.has(id) }),
    ),
    ...(certificates[0]?.isCaExposed === true ? [certificateProblem({ code: 'ca-exposed' })] : []),
    ...expiring.map((notAfter) => certificateProblem({ code: 'ca-expiring', notAfter })),
  ]
}

/** Members that are up, and whose nightly backup has failed or is missing. */
export const backupProblems = ({ certificates, machines }: ClusterFacts): readonly ClusterProblem[] =>
  certificates.flatMap(({ machineId, backup }): readonly ClusterProblem[] => {
    if (!machines.has(machineId) || backup === undefined || (!backup.isOverdue && backup.error === undefined)) return []
    return [certificateProblem({ code: 'backup', about: machineId, at: backup.at, error: backup.error })]
  })
