/**
 * Tracks since when the store has answered without a gap. An expired key proves that a machine is lost only if the
 * store was healthy long enough: a store that was paused expires all keys at once when it resumes (docs/rules/fleet.md
 * trap 5).
 */
export type StoreHealth = ReturnType<typeof createStoreHealth>

/**
 * @param gapMaxMs a longer gap between two successes counts as an outage even without an error, because this process
 *   may have been paused
 */
export function createStoreHealth(nowMs: () => number, gapMaxMs: number) {
  let healthySinceMs: number | undefined
  let lastSuccessMs = Number.NEGATIVE_INFINITY
  return {
    succeeded(): void {
      const now = nowMs()
      if (healthySinceMs === undefined || now - lastSuccessMs > gapMaxMs) healthySinceMs = now
      lastSuccessMs = now
    },
    failed(): void {
      healthySinceMs = undefined
    },
    /** Since when every request to the store has succeeded without a gap; `undefined` during an outage. */
    healthySinceMs: (): number | undefined => (nowMs() - lastSuccessMs > gapMaxMs ? undefined : healthySinceMs),
  }
}
