/** Applications whose last update has failed, or does not get on. Pure. */
import type { ApplicationStatus } from '@cluster/fleet-api/browser'
import { haltedRemedy, renderUpdateFailure } from '../applications/outcome-text.ts'
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'

/** A rolled-back application is reported until the next `apply`, because it does not run what was asked for. */
export const applicationProblems = ({ applications }: ClusterFacts): readonly ClusterProblem[] =>
  applications.flatMap((application) => problemOf(application) ?? [])

function problemOf(application: ApplicationStatus): ClusterProblem | undefined {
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
  if (!application.isStuck) return undefined
  const waits = groups.flatMap((group) => (group.waitsFor === undefined ? [] : [`${group.name}: ${group.waitsFor}`]))
  return problem(`the update to revision ${application.wanted} is waiting`, waits, `fleetctl status ${name}/`)
}
