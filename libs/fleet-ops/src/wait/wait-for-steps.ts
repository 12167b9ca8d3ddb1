/** Follows the leader while it restarts units, or gives them new texts, one instance at a time. Writes nothing. */
import type { FleetUnitState } from '@cluster/fleet-api'
import { groupOf } from '@cluster/rollout'
import { hashOptions, readFleetSettings } from '@cluster/unit-file/internal'
import type { OpsContext } from '../context.ts'
import type { OperationEvents, StartEvent } from '../events.ts'
import { poll } from './poll.ts'
import type { StartingUnit } from './wait-for-start.ts'

type StepWaitOptions = {
  readonly request: 'update' | 'restart'
  /** Limit of the wait for each instance, without its `MinReadySec=`. Absent: no limit. */
  readonly timeoutMs?: number | undefined
}

/** Waits until the request of each unit has ended or halted. */
export async function* waitForSteps(
  context: OpsContext,
  units: readonly StartingUnit[],
  { request, timeoutMs = Infinity }: StepWaitOptions,
): OperationEvents<StartEvent> {
  if (units.length === 0) return true
  const open = new Map(units.map((unit) => [unit.name, unit]))
  const limitMs = timeoutMs + Math.max(...units.map(({ name, options }) => readFleetSettings(name, options).minReadyMs))
  /** The combinations of steps and waits so far. Each is reported once. */
  const seen = new Set<string>()
  const pending = () => Array.from(open.keys(), (name) => ({ name, status: { states: [] } }))
  let progressAtMs = 0
  let hasFailed = false
  yield* poll<StartEvent>(context, {
    async *attempt(elapsedMs) {
      const { groups, requests } = await context.fleet.listSteps(context.signal)
      const own = new Map(requests.flatMap((each) => (each.kind === request ? [[each.unit, each]] : [])))
      for (const [name, unit] of open) {
        const { failure } = own.get(name) ?? {}
        if (failure !== undefined) {
          const halted = [...open.keys()].filter((each) => groupOf(each) === groupOf(name))
          const skipped = halted.filter((each) => each !== failure.unit)
          yield { kind: 'steps-halted', request, failure, isGlobal: unit.isGlobal, skipped }
          for (const each of halted) open.delete(each)
          hasFailed = true
        } else if (!own.has(name)) {
          if (!(yield* reportEnd(context, unit))) hasFailed = true
          open.delete(name)
        }
      }
      for (const { group, steps, waitsFor } of groups) {
        const unit = [...open.keys()].find((name) => groupOf(name) === group)
        const situation = JSON.stringify([group, steps, waitsFor])
        if (unit === undefined || seen.has(situation)) continue
        seen.add(situation)
        if (steps.length > 0) progressAtMs = elapsedMs()
        if (waitsFor !== undefined) yield { kind: 'step-waits', unit, wait: waitsFor }
      }
      return open.size === 0 || elapsedMs() - progressAtMs >= limitMs
    },
    progress: (isFirst) => [{ kind: 'waiting', goal: 'step', isFirst, pending: pending() }],
  })
  if (open.size > 0) yield { kind: 'steps-pending', request, units: [...open.keys()] }
  return !hasFailed && open.size === 0
}

/** A request also ends when its unit is stopped, or when another client supersedes it. The states tell which it was. */
async function* reportEnd(
  { fleet, signal }: OpsContext,
  { name, expectedHash, statesBefore }: StartingUnit,
): OperationEvents<StartEvent> {
  const [stored, states] = await Promise.all([fleet.getUnit(name, signal), fleet.listStates({ unit: name }, signal)])
  const hasChanged = ({ hash, machineId, report }: FleetUnitState): boolean =>
    expectedHash === undefined
      ? !statesBefore.some((each) => each.machineId === machineId && each.report?.order === report?.order)
      : hash === expectedHash
  const isStored = expectedHash === undefined || expectedHash === hashOptions(stored?.options ?? [])
  const changed = stored?.targetState === 'launched' && isStored ? states.filter(hasChanged) : []
  for (const { machineId } of changed) yield { kind: 'reached', unit: name, currentState: 'launched', machineId }
  if (changed.length === 0) yield { kind: 'request-dropped', unit: name }
  return changed.length > 0
}
