/**
 * Finds garbage in the registry: unit files that no unit refers to, and keys of units that do not exist. The original
 * fleet leaves both behind (docs/rules/fleet.md traps 2, 42). A unit that is being created looks the same at first, so
 * a key is collected only after a grace period without changes. Pure.
 */
import type { Revision } from '@cluster/kv'
import type { ClusterView, KeyRevision } from '../../registry/cluster-view.ts'

export type RegistryGarbage =
  | { readonly kind: 'text'; readonly hash: string; readonly revision: Revision }
  | { readonly kind: 'leftovers'; readonly unit: string; readonly keys: readonly KeyRevision[] }

export function createGarbageCollector(grace: { readonly textGraceMs: number; readonly leftoverGraceMs: number }) {
  /** When each piece of garbage was first seen. Its ID includes the revisions, so a write starts the period again. */
  let seenAtMs = new Map<string, number>()

  return {
    /** The garbage whose grace period is over. */
    due(view: ClusterView, nowMs: number): readonly RegistryGarbage[] {
      const before = seenAtMs
      seenAtMs = new Map()
      return [
        ...Array.from(
          view.unreferencedTexts,
          ([hash, revision]): RegistryGarbage => ({ kind: 'text', hash, revision }),
        ),
        ...Array.from(view.leftovers, ([unit, { keys }]): RegistryGarbage => ({ kind: 'leftovers', unit, keys })),
      ].filter((garbage) => {
        const id = garbage.kind === 'text' ? `${garbage.hash} ${garbage.revision}` : JSON.stringify(garbage.keys)
        const sinceMs = before.get(id) ?? nowMs
        seenAtMs.set(id, sinceMs)
        return nowMs - sinceMs >= (garbage.kind === 'text' ? grace.textGraceMs : grace.leftoverGraceMs)
      })
    },
  }
}
