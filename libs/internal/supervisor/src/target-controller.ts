/** The `UnitController` of targets and slices, which are active or inactive and have no processes. */
import { newInvocationId, type UnitController, type UnitControllerDeps } from './unit-controller.ts'

export function createTargetController({ onChange }: Pick<UnitControllerDeps, 'onChange'>): UnitController {
  let isUp = false
  let invocationId: string | undefined
  const turn = (up: boolean): void => {
    const was = isUp ? 'active' : 'inactive'
    isUp = up
    onChange({ was, is: up ? 'active' : 'inactive', hasFailed: false })
  }
  return {
    states: () =>
      isUp ? { activeState: 'active', subState: 'active' } : { activeState: 'inactive', subState: 'dead' },
    details: () => ({ invocationId, wasStopped: !isUp && invocationId !== undefined ? true : undefined }),
    define: () => undefined,
    start() {
      invocationId = newInvocationId()
      turn(true)
    },
    stop: () => turn(false),
    savedState: () => ({ isUp, invocationId }),
    adopt: async (memory) => {
      isUp = memory.isUp
      invocationId = memory.invocationId
    },
    close: () => undefined,
  }
}
