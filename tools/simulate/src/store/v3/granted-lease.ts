/** What the holder of a v3 lease was told, and the checks that follow from it. Times are virtual. */
import { violated } from '@cluster/testing/internal/sim'

/** A member's clock may be half a percent fast, and a deadline may pass through a second member. */
export const validFraction = 0.99

/** A lease whose grant was confirmed. IDs are not reused. */
export class GrantedLease {
  readonly id: bigint
  readonly ttlSeconds: number
  /** The earliest time at which it may expire. */
  heldUntilMs = 0
  /** When a member first showed that it is gone. */
  endedAtMs: number | undefined
  /** Whether a client has asked to revoke it, so that it may end at any time. */
  mayEnd = false

  /** @param sentAtMs when the grant was requested */
  constructor(id: bigint, ttlSeconds: number, sentAtMs: number) {
    this.id = id
    this.ttlSeconds = ttlSeconds
    this.renewed(sentAtMs)
  }

  /** A renewal that was requested at this time is confirmed. */
  renewed(sentAtMs: number): void {
    this.heldUntilMs = Math.max(this.heldUntilMs, sentAtMs + 1000 * this.ttlSeconds * validFraction)
    this.#check()
  }

  ended(nowMs: number): void {
    this.endedAtMs ??= nowMs
    this.#check()
  }

  /** The answer to a linearizable call, which was sent at `sentAtMs`, tells whether the lease exists. */
  reported(what: string, exists: boolean, sentAtMs: number, nowMs: number): void {
    if (!exists) this.ended(nowMs)
    else if ((this.endedAtMs ?? sentAtMs) < sentAtMs) violated('a lease ends for good', `${what} has lease ${this.id}`)
  }

  #check(): void {
    const earlyMs = this.heldUntilMs - (this.endedAtMs ?? Number.POSITIVE_INFINITY)
    if (earlyMs > 0 && !this.mayEnd)
      violated('no lease expires early', `lease ${this.id}, ${earlyMs.toFixed(0)} ms early`)
  }
}

/** Each lease gets this key, which no client deletes. So the key's deletion marks the revision at which the lease ends. */
export const markerKeyOf = (id: bigint): string => `lease${id}`
