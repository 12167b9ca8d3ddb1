/** The first phase of a round: turns what systemd and the registry show into events for each unit's state machine. */
import type { Random } from '@cluster/prelude'
import type { UnitRuntime } from '@cluster/unit-manager'
import type { ClusterView } from '../registry/cluster-view.ts'
import type { Checkpoint } from './checkpoint.ts'
import { type MachineBoot, staysEnded } from './ended-runs.ts'
import type { ManagedUnits } from './managed-units.ts'
import { adoptedLifecycle, mayBelongHere } from './target.ts'
import { wasRefused } from './unit-dependencies.ts'

export type ObserveInput = {
  readonly runtimes: ReadonlyMap<string, UnitRuntime>
  readonly view: ClusterView
  readonly here: MachineBoot
  /** Tells which units an earlier fleetd process has launched. */
  readonly checkpoint: Checkpoint
  readonly nowMs: number
  readonly random: Random
}

/**
 * Adopts units of an earlier fleetd process, notices start jobs that have ended, and forgets units that systemd no longer
 * has.
 *
 * @returns whether a failure was cleared, so that the unit's state must be published again
 */
export function observeUnits(managed: ManagedUnits, input: ObserveInput): boolean {
  const { runtimes, view, here, checkpoint, nowMs, random } = input
  for (const [name, runtime] of runtimes) {
    const { lifecycle, startJob } = managed.get(name)
    if (lifecycle.kind === 'absent') {
      const hasEnded = staysEnded(view.units.get(name), here)
      managed.dispatch(name, { type: 'adopted', lifecycle: adoptedLifecycle(name, runtime, checkpoint, hasEnded) })
    }
    if (startJob.kind !== 'queued' || runtime.job?.result === 'running') continue
    if (wasRefused(name, runtime)) {
      managed.dispatch(name, {
        type: 'start-job-refused',
        target: targetKeyOf(view, name),
        nowMs,
        jitter: random.next(),
      })
    } else managed.dispatch(name, { type: 'start-job-ended' })
  }
  let wasFailureCleared = false
  for (const [name, before] of managed.entries()) {
    const stored = view.units.get(name)
    const after = managed.dispatch(name, {
      type: 'observed',
      runtime: runtimes.get(name),
      target: targetKeyOf(view, name),
      placement: stored === undefined ? 'destroyed' : mayBelongHere(stored, here.machine) ? 'here' : 'elsewhere',
      hasOrders: view.orders.has(name),
    })
    if (before.failure !== after.failure) wasFailureCleared = true
  }
  return wasFailureCleared
}

/** The unit's hash and target state as one key. Failures and back-offs end when it changes. */
export function targetKeyOf({ units }: ClusterView, unit: string): string {
  const { hash, targetState } = units.get(unit) ?? {}
  return `${hash} ${targetState}`
}
