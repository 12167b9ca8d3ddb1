/** Turns every unit state outside the positive list into a problem with a remedy. Pure. */
import { deriveUnitFailureReason } from '../wait/unit-status.ts'
import type { ClusterFacts } from './facts.ts'
import type { ClusterProblem } from './problem.ts'
import { unitProblem } from './problem-text.ts'
import type { UnitHealth } from './unit-health.ts'

/** One problem for each unit and machine that is not healthy. */
export const unitProblems = (_facts: ClusterFacts, units: readonly UnitHealth[]): readonly ClusterProblem[] =>
  units.flatMap((unit) => problemOf(unit) ?? [])

function problemOf({ name, kind: code, machineId, isGlobal, state, reason }: UnitHealth): ClusterProblem | undefined {
  const unit = { about: name, machineId, isGlobal }
  if (code === 'waiting' && state === undefined) return unitProblem({ code: 'unplaced', ...unit })
  if (code === 'outdated' && state?.report?.fetch === undefined) return unitProblem({ code, ...unit })
  switch (code) {
    case 'running':
    case 'finished':
    case 'skipped':
    case 'loaded':
    case 'inactive':
    // `staleMachineProblems` names these units.
    case 'unknown':
      return undefined
    case 'pulling':
      return unitProblem({ code: state?.subState === 'pulling' ? code : 'fetching', ...unit })
    default:
      return unitProblem({ code, ...unit, reason: state ? deriveUnitFailureReason(state) : reason })
  }
}
