/** Applications whose last update has failed, or does not get on. Pure. */
import type { ApplicationStatus } from '@cluster/fleet-api/browser'
import { haltedRemedy, renderUpdateFailure } from '../applications/outcome-text.ts'
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'

/** A rolled-back application is reported until the next `apply`, because it does not run what was asked for. */
export const applicationProblems = ({ applications, nowMs }: ClusterFacts): readonly ClusterProblem[] =>
  applications.flatMap((application) => problemOf(application, nowMs) ?? [])

function problemOf(application: ApplicationStatus, nowMs: number): ClusterProblem | undefined {
  const { name, state, newest, good, groups, rollbackFailure } = application
  const problem = (text: string, reasons: readonly string[], next: string): ClusterProblem => ({
    kind: 'application',
    about: `${name}/`,
    message: `application ${name}: ${text}`,
    reasons,
    next,
  })
  const reasons = [newest.failure, rollbackFailure].flatMap((failure) => renderUpdateFailure(failure).slice(0, 1))
  if (state === 'halted')
    return problem(`the update to revision ${newest.number} is halted`, reasons, haltedRemedy(application))
  if (state === 'rolled-back') {
    const next = `apply a corrected version, or stay with revision ${good}: fleetctl rollback ${name}/`
    return problem(`revision ${newest.number} failed, and was rolled back`, reasons, next)
  }
  if (state === 'done' || state === 'paused') return undefined
  // A step ends by its own deadline. Without one, an update that is older than that deadline waits for an operator.
  const isIdle = groups.every(({ steps, waitsFor }) => steps === 0 || waitsFor !== undefined)
  const deadlineMs = Math.max(0, ...groups.map(({ readyTimeoutMs }) => readyTimeoutMs))
  const waits = groups.flatMap((group) => (group.waitsFor === undefined ? [] : [`${group.name}: ${group.waitsFor}`]))
  if (!isIdle || waits.length === 0 || nowMs - newest.atMs < deadlineMs) return undefined
  return problem(`the update to revision ${application.wanted} is waiting`, waits, `fleetctl status ${name}/`)
}
