/** Restarts a member of a group as a step of the leader, which waits until the group's budget allows it. */
import { isFleetApiError } from '@cluster/fleet-api/browser'
import { groupOf } from '@cluster/rollout/internal'
import type { OpsContext } from '../context.ts'
import type { RestartEvent } from '../events.ts'
import { pollUnits } from '../wait/poll-units.ts'
import type { StartingUnit } from '../wait/wait-for-start.ts'

export type RestartStepOptions = {
  /** For a global unit: the machine of the member. */
  readonly machineId?: string | undefined
  readonly isForced?: boolean | undefined
  readonly timeoutMs?: number | undefined
}

/** Listing the steps reads the whole registry. */
const stepsEveryMs = 1000

/** Asks for the step, and waits until its order is taken. @returns the unit to wait for, or `undefined` after an event */
export async function* requestRestartStep(
  context: OpsContext,
  unit: StartingUnit,
  { machineId, isForced, timeoutMs }: RestartStepOptions,
): AsyncGenerator<RestartEvent, StartingUnit | undefined> {
  const { fleet, signal } = context
  const { name, statesBefore } = unit
  const refused = (message: string): RestartEvent => ({ kind: 'order-refused', unit: name, order: 'restart', message })
  try {
    await fleet.requestStep(name, { kind: 'restart', machineId, isForced }, signal)
  } catch (error) {
    if (!isFleetApiError(error) || error.answer?.status !== 409) throw error
    yield refused(error.answer.message)
    return undefined
  }
  let order: string | undefined
  let waitsFor: string | undefined
  let [listedAtMs, misses] = [0, 0]
  const late = yield* pollUnits<RestartEvent>(context, {
    names: [name],
    goal: 'step',
    timeoutMs,
    async check(_, { unit: stored, states }, elapsedMs) {
      const isMember = (state: { readonly machineId: string }) => state.machineId === (machineId ?? stored?.machineId)
      const taken = states.find(isMember)?.report?.order ?? ''
      if (taken > (statesBefore.find(isMember)?.report?.order ?? '')) order = taken
      if (order !== undefined || elapsedMs - listedAtMs < stepsEveryMs) return { isDone: order !== undefined }
      listedAtMs = elapsedMs
      const { groups, requests } = await fleet.listSteps(signal)
      const group = groups.find((each) => each.group === groupOf(name))
      misses = [...requests, ...(group?.steps ?? [])].some((each) => each.unit === name) ? 0 : misses + 1
      // The states were read before the steps, so after one miss the restart may just have happened.
      if (misses > 1) return { isDone: true, events: [refused('it was stopped, or has left its machine')] }
      const text =
        group?.steps.length === 0 && group.waitsFor?.message !== waitsFor ? group.waitsFor?.message : undefined
      waitsFor = text ?? waitsFor
      return { isDone: false, events: text === undefined ? [] : [{ kind: 'step-waits', unit: name, text }] }
    },
  })
  if (late.length > 0)
    yield refused(`its turn has not come in time; the request stands${waitsFor ? `: ${waitsFor}` : ''}`)
  return order === undefined ? undefined : { ...unit, order }
}
