/**
 * Plans the applications and groups that are due. Its timers and indexes last for at most one leadership, so deadlines
 * begin again under a new leader and after an outage. Pure; time is an argument.
 */
import { planApplication, planGroup, type Revision, type Round, type Timers, type Write } from '@cluster/rollout'
import type { Policy } from '@cluster/scheduler'
import type { ClusterView } from '../../registry/cluster-view.ts'
import { forEachYielding, type YieldingComputation } from '../../yielding.ts'
import { createAgenda, nameOfScope, type Scope } from './agenda.ts'
import { createObservation, type Topic } from './observation.ts'

export type RolloutPlannerOptions = {
  readonly policy: Policy
  readonly revisions: {
    readonly get: (sha256: string) => Revision | undefined
    /** Whether an application's revisions are being read. The caller wakes the application afterwards. */
    readonly isLoading: (view: ClusterView, application: string) => boolean
  }
  /** The monotonic time from which a machine that is not registered counts as lost. */
  readonly lossConfirmedAtMs: (machine: string) => number | undefined
  /** The TTL of a machine's key. */
  readonly machineTtlMs: number
  /** Called if a scope cannot be planned. The others go on. */
  readonly onFailure: (error: unknown, fields: { readonly scope: Scope }) => void
}

const never = Number.POSITIVE_INFINITY
const retryMs = 30_000
/** Planning this many small scopes takes a few milliseconds. */
const scopesPerYield = 128

/** Creates a planner for which everything is due. The caller reports every later change to `agenda.note`. */
export function createRolloutPlanner(
  first: ClusterView,
  { policy, revisions, lossConfirmedAtMs, machineTtlMs, onFailure }: RolloutPlannerOptions,
) {
  const agenda = createAgenda(first)
  const timers: Timers = new Map()

  /** Plans the scopes that are due, from the latest view, and returns the writes of those that have any. */
  function* plan(
    view: ClusterView,
    nowMs: number,
    wallMs: number,
  ): YieldingComputation<(readonly [Scope, readonly Write[]])[]> {
    const scopes = yield* agenda.takeDue(view, nowMs)
    const plans: (readonly [Scope, readonly Write[]])[] = []
    let read = new Set<Topic>()
    // The confirmation of a loss changes no key, so it needs a time.
    let nextLossAtMs = never
    const isLost = (machine: string): boolean => {
      const atMs = lossConfirmedAtMs(machine) ?? never
      if (atMs > nowMs) nextLossAtMs = Math.min(nextLossAtMs, atMs)
      return atMs <= nowMs
    }
    const input = { view, placementView: agenda.placementView(), index: agenda.index, policy, isLost, wallMs }
    const cluster = createObservation({ ...input, machineTtlMs, onRead: (topic) => read.add(topic) })
    const round: Round = { cluster, timers, nowMs, wallMs, plannedSteps: new Map() }
    yield* forEachYielding(scopes, scopesPerYield, (scope) => {
      const [name, isApplication] = [nameOfScope(scope), scope.startsWith('application ')]
      if (!agenda.exists(view, scope)) {
        if (!isApplication) timers.delete(name)
        return agenda.planned(scope, new Set(), never)
      }
      read = new Set([scope])
      if (isApplication && revisions.isLoading(view, name)) return agenda.planned(scope, read, never)
      try {
        const { writes, wakeAtMs } = isApplication
          ? planApplication(round, name, revisions.get)
          : planGroup(round, name)
        agenda.planned(scope, read, Math.min(wakeAtMs, nextLossAtMs))
        if (writes.length > 0) plans.push([scope, writes])
      } catch (error) {
        onFailure(error, { scope })
        agenda.planned(scope, read, nowMs + retryMs)
      }
    })
    return plans
  }

  const rebootTimers: Timers = new Map()
  /** A round for the reboot planner. The view must be that of the last `plan`, which has updated the indexes. */
  function rebootRound(view: ClusterView, nowMs: number, wallMs: number): Round {
    const isLost = (machine: string): boolean => (lossConfirmedAtMs(machine) ?? never) <= nowMs
    const input = { view, placementView: agenda.placementView(), index: agenda.index, policy, isLost, wallMs }
    const cluster = createObservation({ ...input, machineTtlMs, onRead: () => undefined })
    return { cluster, timers: rebootTimers, nowMs, wallMs, plannedSteps: new Map() }
  }

  return { agenda, plan, rebootRound }
}
