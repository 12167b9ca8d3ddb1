/** Whether the replica is current. A user interface must show this, because old data looks like live data. */

export type Connection =
  /** No complete snapshot has arrived yet. */
  | { readonly kind: 'loading' }
  | { readonly kind: 'live' }
  /** The session is paused, or has resumed and has not caught up yet. */
  | { readonly kind: 'paused' }
  | {
      /**
       * `store-away`: fleetd answers and cannot read its store. `refused`: fleetd or the proxy rejects the caller.
       * `paused`: the session has resumed, and is slow to catch up.
       */
      readonly kind: 'store-away' | 'disconnected' | 'refused' | 'paused'
      /** The problem and its remedy, one line each. */
      readonly lines: readonly string[]
      /** When the replica was last known to be current, by the session's clock. Absent if it never was. */
      readonly lastLiveAtMs: number | undefined
    }
