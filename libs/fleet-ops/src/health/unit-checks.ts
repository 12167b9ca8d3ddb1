/** Turns every unit state outside the positive list into a problem with a remedy. Pure. */
import { deriveUnitFailureReason } from '../wait/unit-status.ts'
import type { ClusterFacts } from './facts.ts'
import { type ClusterProblem, type ProblemKind, readFleetdLog } from './problem.ts'
import type { UnitHealth } from './unit-health.ts'

/** One problem for each unit and machine that is not healthy. */
export const unitProblems = (_facts: ClusterFacts, units: readonly UnitHealth[]): readonly ClusterProblem[] =>
  units.flatMap((unit) => problemOf(unit) ?? [])

function problemOf(unit: UnitHealth): ClusterProblem | undefined {
  const { name, kind, machineId = '', isGlobal, state } = unit
  const secretReason = state?.report?.fetch?.reason
  const problem = (kind: ProblemKind, text: string, next: string): ClusterProblem => ({
    kind,
    about: name,
    message: `${name} ${text}`,
    next: (secretReason?.kind.startsWith('secret') && secretReason.hint) || next,
  })
  // The escapes in the name of a mount unit must survive the shell.
  const fleetctl = (verb: string): string => `fleetctl ${verb} ${name.includes('\\') ? `'${name}'` : name}`
  const why = (): string => (state === undefined ? '' : `: ${deriveUnitFailureReason(state).text}`)
  const idleAgentRemedy = (): string =>
    isGlobal ? readFleetdLog(machineId) : `if this lasts, move its units away: fleetctl drain ${machineId}`
  switch (kind) {
    case 'running':
    case 'finished':
    case 'skipped':
    case 'loaded':
    case 'inactive':
    // `staleMachineProblems` names these units.
    case 'unknown':
      return undefined
    case 'unreadable': {
      const remedy = `remove it, then start it from its file: ${fleetctl('destroy')}`
      return problem(kind, `cannot be used: ${unit.reason?.text}`, remedy)
    }
    case 'failed':
      return problem(kind, `failed on ${machineId}${why()}`, fleetctl('status'))
    case 'restarting':
      return problem(kind, `keeps restarting on ${machineId}${why()}`, fleetctl('status'))
    case 'not-ready':
      return problem(kind, `is not ready on ${machineId}${why()}`, fleetctl('status'))
    case 'stopping':
    case 'stopped':
      return problem('stopped', `does not run on ${machineId}${why()}`, fleetctl('start'))
    case 'stray':
      return problem(kind, `still runs on ${machineId}, which should not have it${why()}`, fleetctl('list-units'))
    case 'outdated':
      if (state?.report?.fetch !== undefined) {
        return problem(kind, `keeps its old unit file on ${machineId}${why()}`, fleetctl('why'))
      }
      return problem(kind, `has an old unit file on ${machineId}`, idleAgentRemedy())
    case 'not-loaded':
      return problem(kind, `belongs on ${machineId}, which has not loaded it`, idleAgentRemedy())
    case 'starting':
      return problem(kind, `has not finished starting on ${machineId}${why()}`, fleetctl('status'))
    case 'pulling':
      return problem(
        'starting',
        `is ${state?.subState === 'pulling' ? 'pulling its image' : 'fetching its secrets, files or image'} on ${machineId}`,
        fleetctl('status'),
      )
    case 'waiting':
      return state === undefined
        ? { ...problem(kind, 'waits for a machine', fleetctl('why')), reasons: [] }
        : problem(kind, `on ${machineId}${why()}`, fleetctl('status'))
    default:
      return kind satisfies never
  }
}
