/** The checks of the machines' certificates, of the CA, and of backups. Pure. */
import type { ClusterFacts } from './facts.ts'
import { type ClusterProblem, readFleetdLog } from './problem.ts'

/** An RFC 3339 time in UTC, to the minute: `2030-01-01 12:00 UTC`. */
export const formatUtcMinute = (time: string): string => `${time.slice(0, 16).replace('T', ' ')} UTC`

/** Certificates that were not renewed. That of a machine that is down is not renewed, and cannot be once it has expired. */
export const certificateProblems = ({ certificates, machines, nowMs }: ClusterFacts): readonly ClusterProblem[] =>
  certificates.flatMap(({ machineId, notAfter, isOverdue, role, hasCurrentCrl }): readonly ClusterProblem[] => {
    const problem = (text: string, next: string): readonly ClusterProblem[] => [
      { kind: 'certificate', about: machineId, message: `the certificate of ${machineId} ${text}`, next },
    ]
    const end = formatUtcMinute(notAfter)
    if (machines.has(machineId) && hasCurrentCrl === false) {
      const message = `${machineId} has not confirmed the latest revocations, so it may accept a revoked machine`
      return [{ kind: 'certificate', about: machineId, message, next: readFleetdLog(machineId) }]
    }
    if (!isOverdue) return []
    if (machines.has(machineId)) return problem(`was not renewed, and ends at ${end}`, readFleetdLog(machineId))
    // A member renews its own certificate when it starts.
    if (role === 'member') return []
    return Date.parse(notAfter) < nowMs
      ? problem(`has expired at ${end}`, 'paste the line of this command on the machine: fleetctl token create')
      : problem(
          `is not renewed while the machine is down, and ends at ${end}`,
          'start it before then; see: fleetctl machine certificates',
        )
  })

/** A rotation is advised this long before the CA expires. */
const caWarningMs = 90 * 24 * 3_600_000

/** Members without the CA's key, a CA that is about to expire, and machines that a rotation waits for. */
export function authorityProblems({ certificates, machines, nowMs }: ClusterFacts): readonly ClusterProblem[] {
  const keyless = certificates.filter(({ machineId, hasCaKey }) => machines.has(machineId) && hasCaKey === false)
  const awaited = certificates.filter(({ holdsUpRotation }) => holdsUpRotation === true)
  const caNotAfter = certificates[0]?.caNotAfter
  const expiring = caNotAfter !== undefined && Date.parse(caNotAfter) - nowMs < caWarningMs ? [caNotAfter] : []
  return [
    ...keyless.map(({ machineId }): ClusterProblem => {
      const message = `member ${machineId} does not have the key of the CA, so it can neither renew certificates nor make backups`
      const reasons = [
        'after an upgrade from a version with the CA on the first machine alone, upgrade that machine and this one',
        'if that machine is gone, put the copy of its folder "authority" into trust_dir here, and restart fleetd',
      ]
      return { kind: 'authority', about: machineId, message, reasons, next: readFleetdLog(machineId) }
    }),
    ...awaited.map(({ machineId }): ClusterProblem => {
      const message = `the rotation of the CA waits for ${machineId}, and the old CA is still trusted`
      return {
        kind: 'authority',
        about: machineId,
        message,
        next: `${machines.has(machineId) ? 'if that lasts, revoke' : 'start or revoke'} the machine, then: fleetctl cluster rotate-ca`,
      }
    }),
    ...expiring.map((time): ClusterProblem => {
      const message = `the CA expires at ${formatUtcMinute(time)}, and no certificate is renewed beyond that`
      return { kind: 'authority', message, next: 'fleetctl cluster rotate-ca' }
    }),
  ]
}

/** Members that are up, and whose nightly backup has failed or is missing. */
export const backupProblems = ({ certificates, machines }: ClusterFacts): readonly ClusterProblem[] =>
  certificates.flatMap(({ machineId, backup }): readonly ClusterProblem[] => {
    if (!machines.has(machineId) || backup === undefined || (!backup.isOverdue && backup.error === undefined)) return []
    const last = backup.at === undefined ? 'has no backup' : `has made no backup since ${formatUtcMinute(backup.at)}`
    const reasons = backup.error === undefined ? [] : [backup.error]
    return [
      {
        kind: 'backup',
        about: machineId,
        message: `member ${machineId} ${last}`,
        reasons,
        next: `on ${machineId}: fleetctl backup --nightly`,
      },
    ]
  })
