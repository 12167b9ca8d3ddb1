/** Interprets a unit's target state, including a missing or invalid one, under a policy. */
import type { TargetState, Unit } from '../model.ts'
import type { Policy } from '../policy.ts'

type WithTargetState = Pick<Unit, 'targetState' | 'unknownTargetState'>

/** The target state as stored in the registry; `''` if the key is missing. */
export const storedTargetState = ({ targetState, unknownTargetState }: WithTargetState): string =>
  targetState ?? unknownTargetState ?? ''

/** The target state under the policy. `unclear`: missing or invalid, and not treated as inactive. */
export function effectiveTargetState(unit: WithTargetState, policy: Policy): TargetState | 'unclear' {
  if (unit.targetState !== undefined) return unit.targetState
  const reading = unit.unknownTargetState === undefined ? policy.missingTargetState : policy.unknownTargetState
  return reading === 'inactive' ? 'inactive' : 'unclear'
}

/** Whether the unit should be on a machine, which it should unless it is inactive. */
export const shouldBeScheduled = (unit: WithTargetState, policy: Policy): boolean =>
  effectiveTargetState(unit, policy) !== 'inactive'
