/**
 * Finds garbage in the registry: texts that no unit refers to (fleet never removes them, docs/rules/fleet.md trap 2)
 * and keys of units that do not exist (trap 42). A unit that is being created looks the same at first, so a key is
 * collected only after a grace period without changes. Pure.
 */
import type { Revision } from '@cluster/kv'
import type { ClusterView, KeyRevision } from '../registry/cluster-view.ts'

export type Garbage =
  | { readonly kind: 'text'; readonly hash: string; readonly revision: Revision }
  | { readonly kind: 'leftovers'; readonly unit: string; readonly keys: readonly KeyRevision[] }

export type GarbageCollector = {
  /** The garbage whose grace period is over. */
  readonly due: (view: ClusterView, nowMs: number) => readonly Garbage[]
}

export function createGarbageCollector({
  textGraceMs,
  leftoverGraceMs,
}: {
  readonly textGraceMs: number
  readonly leftoverGraceMs: number
}): GarbageCollector {
  let texts = new Map<string, { readonly revision: Revision; readonly sinceMs: number }>()
  let leftovers = new Map<string, { readonly keys: string; readonly sinceMs: number }>()
  return {
    due(view, nowMs) {
      const due: Garbage[] = []
      const nextTexts: typeof texts = new Map()
      for (const [hash, revision] of view.unreferencedTexts) {
        const known = texts.get(hash)
        const sinceMs = known?.revision === revision ? known.sinceMs : nowMs
        nextTexts.set(hash, { revision, sinceMs })
        if (nowMs - sinceMs >= textGraceMs) due.push({ kind: 'text', hash, revision })
      }
      const nextLeftovers: typeof leftovers = new Map()
      for (const [unit, { keys }] of view.leftovers) {
        const known = leftovers.get(unit)
        const named = keys.map(({ key, revision }) => `${key} ${revision}`).join('\n')
        const sinceMs = known?.keys === named ? known.sinceMs : nowMs
        nextLeftovers.set(unit, { keys: named, sinceMs })
        if (nowMs - sinceMs >= leftoverGraceMs) due.push({ kind: 'leftovers', unit, keys })
      }
      texts = nextTexts
      leftovers = nextLeftovers
      return due
    },
  }
}
