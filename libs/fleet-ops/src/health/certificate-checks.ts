/** The checks of the machines' certificates. Pure. */
import type { ClusterFacts } from './facts.ts'
import { type ClusterProblem, readFleetdLog } from './problem.ts'

/** An RFC 3339 time in UTC, to the minute: `2030-01-01 12:00 UTC`. */
export const formatUtcMinute = (time: string): string => `${time.slice(0, 16).replace('T', ' ')} UTC`

/** Certificates that were not renewed. */
export function certificateProblems({ certificates, machines }: ClusterFacts): readonly ClusterProblem[] {
  const overdue = certificates.filter(({ machineId, isOverdue }) => machines.has(machineId) && isOverdue)
  return overdue.map(({ machineId, notAfter }): ClusterProblem => {
    const message = `the certificate of ${machineId} was not renewed, and ends at ${formatUtcMinute(notAfter)}`
    return { kind: 'certificate', about: machineId, message, next: readFleetdLog(machineId) }
  })
}
