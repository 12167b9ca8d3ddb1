/**
 * Tells whether the store has been wiped, restored or replaced since it was last read. Its revision alone cannot tell: that
 * of a restored store may be higher by the time a machine returns.
 */

/** What identifies the store's history. Each is `undefined` while it is not known. */
export type StoreIdentity = {
  /** How many restores and recoveries precede the store. */
  readonly storeGeneration?: (() => number | undefined) | undefined
  /** For a store without generations: its cluster ID, which a restore changes. */
  readonly storeId?: (() => string | undefined) | undefined
}

/** The store as a reader has last seen it. */
export type SeenStore = {
  readonly revision: number
  readonly generation?: number | undefined
  readonly id?: string | undefined
}

/** Compares an update with what was seen before it. Only a full read (`resync`) can go back to a lower revision. */
export function observeStore(
  before: SeenStore,
  { revision, resync }: { readonly revision: number; readonly resync: boolean },
  { storeGeneration, storeId }: StoreIdentity,
): { readonly seen: SeenStore; readonly isReplaced: boolean } {
  const seen = { revision, generation: storeGeneration?.() ?? before.generation, id: storeId?.() ?? before.id }
  const hasChanged = (field: 'generation' | 'id'): boolean => seen[field] !== (before[field] ?? seen[field])
  return { seen, isReplaced: (resync && revision < before.revision) || hasChanged('generation') || hasChanged('id') }
}
