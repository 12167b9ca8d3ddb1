/** Finds the writes of a plan that need not wait for each other. Pure. */
import type { Write } from '@cluster/rollout'
import { groupOf } from '@cluster/rollout/internal'

/**
 * Splits a plan into batches, which are written in order. The instances of a group are unloaded together, and deleted
 * together: the next leader can finish a removal whichever of them are left. Every other write has a batch of its own,
 * because its place in the plan may matter. So has a template, whose owner is the owner of the group.
 */
export function batchWrites(writes: readonly Write[]): readonly (readonly Write[])[] {
  const batches: Write[][] = []
  let lastKey: string | undefined
  for (const write of writes) {
    const key = batchKeyOf(write)
    if (key !== undefined && key === lastKey) batches.at(-1)?.push(write)
    else batches.push([write])
    lastKey = key
  }
  return batches
}

function batchKeyOf(write: Write): string | undefined {
  if (write.kind !== 'destroy' && (write.kind !== 'target-state' || write.after !== 'inactive')) return undefined
  const group = groupOf(write.unit)
  return group === write.unit ? undefined : `${write.kind} ${group}`
}
