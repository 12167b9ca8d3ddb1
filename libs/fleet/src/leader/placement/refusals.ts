/**
 * The leader notes the machines that refuse a unit because they have a unit of that name themselves. The engine then
 * moves the unit on. The note is stored, because the machine's report vanishes when the unit has left.
 */
import { createTrigger } from '@cluster/prelude/internal'
import type { ControllerContext } from '../../controller.ts'
import { runReconcileLoop } from '../../reconcile-loop.ts'
import { isRefusedBy } from '../../registry/view-constraints.ts'

/** A name that so many machines refuse is probably taken on all, so the unit stays on the next one and shows the reason. */
const refusalsMax = 8
const refusalTtlSeconds = 3600
const checkEveryMs = 60_000

/** On the leader, stores the refusals until the signal fires. */
export function runRefusalRecorder(context: ControllerContext, signal: AbortSignal): Promise<void> {
  const { observed, registry, here, events, clock, random } = context
  const trigger = createTrigger(clock)
  /** Units that a machine may refuse. Followers collect them too, in case they become the leader. */
  const suspects = new Set(observed.view()?.states.keys())
  observed.onChange(({ keys }) => {
    const view = observed.view()
    if (view === undefined) return
    for (const key of keys) {
      if (key.kind === 'unit-state' && isRefusedBy(view, key.unit, key.machine)) suspects.add(key.unit)
    }
    if (suspects.size > 0) trigger.notify()
  })
  const round = async (): Promise<number> => {
    const view = observed.view()
    if (view === undefined) return checkEveryMs
    for (const name of [...suspects]) {
      const [machine = '', before] = [view.units.get(name)?.machine, view.records.refusals.get(name)]
      const known = before?.machines ?? []
      if (!isRefusedBy(view, name, machine) || known.includes(machine) || known.length >= refusalsMax)
        suspects.delete(name)
      else if (view.lease?.machine === here.machine) {
        const key = registry.engine.keys.refusals(name)
        await key.put(
          { machines: [...known, machine] },
          { onlyIf: key.holds(before), ttlSeconds: refusalTtlSeconds, signal },
        )
      }
    }
    return checkEveryMs
  }
  return runReconcileLoop({ trigger, round, onFailure: events.engineFailed, random }, signal)
}
