import type { Revision } from '@cluster/kv'
import type { ClusterTask } from '@cluster/scheduler'
import type { EngineWrites } from '../registry/engine-writes.ts'

export type TaskOutcome =
  | { readonly kind: 'done'; readonly revision: Revision }
  /** Another writer has changed the unit, so the rest of the plan is based on an outdated view. */
  | { readonly kind: 'conflicted' }

/** Executes one task of the engine as one compare-and-set. Errors of the store are thrown. */
export async function executeClusterTask(
  registry: EngineWrites,
  { kind, unit, machine }: ClusterTask,
  signal: AbortSignal,
): Promise<TaskOutcome> {
  const outcome =
    kind === 'schedule'
      ? await registry.schedule(unit, machine, signal)
      : await registry.unschedule(unit, machine, signal)
  if (outcome.ok) return { kind: 'done', revision: outcome.value }
  // If the key already has the planned value, an earlier write with an unknown outcome has succeeded.
  const found = outcome.error.found
  if (kind === 'schedule' && found?.value === machine) return { kind: 'done', revision: found.revision }
  return { kind: 'conflicted' }
}
