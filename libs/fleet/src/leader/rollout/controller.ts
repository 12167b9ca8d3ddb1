/**
 * The leader's loop for applications, steps and reboots: it observes the registry, plans with `@cluster/rollout`, and writes. It
 * keeps nothing but timers and indexes, so the next leader goes on from the store alone.
 */
import type { Revision as StoreRevision } from '@cluster/kv'
import { createTrigger } from '@cluster/prelude/internal'
import type { Write } from '@cluster/rollout'
import { describeInstanceFailure } from '@cluster/rollout'
import type { Controller, ControllerContext } from '../../controller.ts'
import { forEachLimited } from '../../for-each-limited.ts'
import { runReconcileLoop } from '../../reconcile-loop.ts'
import { engineVersion } from '../../registry/codec.ts'
import { runYielding } from '../../yielding.ts'
import { createRebootLeader } from '../reboots/reboot-coordinator.ts'
import { withLogTail } from './failure-log.ts'
import { createRevisionCache } from './revision-cache.ts'
import { createRolloutTerm, type RolloutTerm } from './rollout-planner.ts'

const idleMs = 3_600_000
/** How soon the loop looks again while it waits for something that sends no event. */
const recheckMs = 250
/** How soon a scope is planned again after a conflict or an error, unless the registry changes before. */
const retryMs = 1000
/** A large application makes this many writes at a time, and then lets the others have their turn. */
const writesPerRoundMax = 64
const scopesAtOnce = 8

/**
 * Creates the rollout controller.
 * @param holdsLease whether this machine certainly still holds the engine's lease
 */
export function createRolloutController(context: ControllerContext, holdsLease: () => boolean): Controller {
  const { observed, registry, health, policy, here, events, clock, random } = context
  const machineTtlMs = context.config.agentTtlSeconds * 1000
  const trigger = createTrigger(clock)
  let term: (RolloutTerm & { readonly healthySinceMs: number }) | undefined
  let lastWrite: StoreRevision | undefined
  const revisions = createRevisionCache(context, (name) => {
    term?.agenda.wakeAt(`application ${name}`, 0)
    trigger.notify()
  })
  const reboots = createRebootLeader(context, trigger.notify)
  observed.onChange((change) => {
    if (change.resync) term = undefined
    const isRelevant = term?.agenda.note(change) ?? observed.view()?.lease?.machine === here.machine
    if (isRelevant || lastWrite !== undefined) trigger.notify()
  })

  const announce = (write: Write): void => {
    if (write.kind === 'steps') {
      for (const step of write.after?.steps ?? []) if (!write.before?.steps.includes(step)) events.stepBegan(step)
    } else if (write.kind === 'application' && write.after?.state !== write.before.state) {
      const { state = 'destroyed', revisions: history, rollbackFailure } = write.after ?? {}
      const failure = rollbackFailure ?? history?.at(-1)?.failure
      events.applicationChanged({
        application: write.name,
        state,
        reason: failure && `${failure.unit}: ${describeInstanceFailure(failure.reason)}`,
      })
    }
  }

  const round = async (signal: AbortSignal): Promise<number> => {
    const [view, healthySinceMs] = [observed.view(), health.healthySinceMs()]
    const hasLease = view?.lease?.machine === here.machine
    if (!hasLease || !holdsLease() || healthySinceMs === undefined || view.engineVersion > engineVersion) {
      term = undefined
      lastWrite = undefined
      return hasLease ? recheckMs : idleMs
    }
    // A plan from a view without this loop's last write could spend a budget twice.
    if (lastWrite !== undefined && view.revision < lastWrite) return recheckMs
    lastWrite = undefined
    if (term?.healthySinceMs !== healthySinceMs) {
      const lossConfirmedAtMs = (machine: string) => observed.losses.confirmedAtMs(machine, healthySinceMs)
      const options = { policy, revisions, lossConfirmedAtMs, machineTtlMs, onFailure: events.rolloutFailed }
      term = { healthySinceMs, ...createRolloutTerm(view, options) }
    }
    const current = term
    const plans = await runYielding(current.plan(view, clock.monotonicMs(), Math.floor(clock.nowMs())))
    const execute = registry.rollout(view, signal)
    await forEachLimited(plans, scopesAtOnce, async ([scope, writes]) => {
      try {
        for (const planned of writes.slice(0, writesPerRoundMax)) {
          const write = await withLogTail(context, view, planned, signal)
          const revision = term === current && holdsLease() && !signal.aborted ? await execute(write) : undefined
          if (revision === undefined) break
          if (lastWrite === undefined || revision > lastWrite) lastWrite = revision
          observed.wrote(revision)
          announce(write)
        }
      } catch (error) {
        if (!signal.aborted) events.rolloutFailed(error, { scope })
      }
      current.agenda.wakeAt(scope, clock.monotonicMs() + retryMs)
    })
    let rebootsWaitMs = recheckMs
    // A reboot spends budgets too, so it is planned only from a view that has all steps.
    if (plans.length === 0) {
      const roundOf = () => current.rebootRound(view, clock.monotonicMs(), Math.floor(clock.nowMs()))
      const { revision, waitMs } = await reboots.round(view, roundOf, () => term === current && holdsLease(), signal)
      if (revision !== undefined) observed.wrote(revision)
      lastWrite = revision
      rebootsWaitMs = waitMs
    }
    return Math.min(idleMs, rebootsWaitMs, current.agenda.nextWakeAtMs() - clock.monotonicMs())
  }

  return {
    async run(signal) {
      await runReconcileLoop({ trigger, round, onFailure: events.rolloutFailed, random }, signal)
      await revisions.close()
    },
  }
}
