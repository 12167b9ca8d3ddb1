/**
 * Decides when a missing machine counts as lost. Pure; time is an argument.
 *
 * It is lost at once if its key expired while the store had been healthy for a whole TTL. If the key was deleted, the
 * machine gets a short grace period to write it again. If it vanished during an outage or before this engine started,
 * it is lost after one full TTL with a healthy store, because a live machine registers again within that time. Source:
 * docs/rules/fleet.md trap 5.
 */
export type MachineLosses = {
  readonly vanished: (machine: string, loss: MachineLoss) => void
  readonly returned: (machine: string) => void
  /** Forgets when and how machines vanished, because the registry was read again and events may have been missed. */
  readonly resynced: () => void
  /**
   * The time at which the machine's loss is confirmed; `undefined` while the store is not healthy.
   * @param healthySinceMs since when the store has answered without a gap
   */
  readonly confirmedAtMs: (machine: string, healthySinceMs: number | undefined) => number | undefined
  /** Whether this process saw the machine's key vanish, and the loss is confirmed at `nowMs`. */
  readonly wasWatched: (machine: string, nowMs: number) => boolean
}

export type MachineLoss = {
  readonly how: 'expired' | 'deleted'
  readonly atMs: number
  readonly healthySinceMs: number | undefined
}

/**
 * @param ttlMs how long a machine's key lives without being written
 * @param deletedGraceMs how long a machine may take to write a deleted key again
 */
export function createMachineLosses({
  ttlMs,
  deletedGraceMs,
}: {
  readonly ttlMs: number
  readonly deletedGraceMs: number
}): MachineLosses {
  const losses = new Map<string, MachineLoss>()
  /** When the observed event alone confirms the loss; `undefined` if the store had not been healthy long enough. */
  const certainFromMs = ({ how, atMs, healthySinceMs }: MachineLoss): number | undefined => {
    if (healthySinceMs === undefined || atMs - healthySinceMs < ttlMs) return undefined
    return how === 'expired' ? atMs : atMs + deletedGraceMs
  }
  return {
    vanished: (machine, loss) => {
      losses.set(machine, loss)
    },
    returned: (machine) => {
      losses.delete(machine)
    },
    resynced: () => losses.clear(),
    confirmedAtMs(machine, healthySinceMs) {
      const loss = losses.get(machine)
      // A later outage of the store does not undo a loss that was already observed.
      const fromMs = loss === undefined ? undefined : certainFromMs(loss)
      if (fromMs !== undefined) return fromMs
      return healthySinceMs === undefined ? undefined : healthySinceMs + ttlMs
    },
    wasWatched(machine, nowMs) {
      const loss = losses.get(machine)
      const fromMs = loss === undefined ? undefined : certainFromMs(loss)
      return fromMs !== undefined && fromMs <= nowMs
    },
  }
}
