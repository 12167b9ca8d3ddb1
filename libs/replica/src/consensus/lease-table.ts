/**
 * The deadlines of leases, on this member's monotonic clock. Every member has the table, but only a leader's deadlines
 * count. Pure: time is an argument.
 *
 * @see docs/decisions/046-renewals-in-memory.md
 */
import type { DueLease, Renewal, SharedRenewal, SharedRenewals, TrackedLease } from './lease-messages.ts'

type Row = {
  readonly ttlMs: number
  readonly graceMs: number
  readonly version: number
  deadlineMs: number
  /** The lease is not reported as due again before this time. */
  retryAtMs: number
  /** The log index of the expiry that this member has appended in its current term; 0 if there is none. */
  expiryIndex: number
}

/** A due lease is reported again after this long, because the apply thread's answer is dropped if its ring is full. */
const retryMs = 1000
const duePerScanMax = 500
const scanPauseMsMin = 100
/** `setTimeout` fires at once if its delay is above 24 days, so a later deadline is awaited in several steps. */
const waitMsMax = 86_400_000
/** A scan reads every row, so a larger table pauses longer between scans: half a second for a million leases. */
const rowsPerPauseMs = 2000

export class LeaseTable {
  readonly #rows = new Map<string, Row>()
  /** The deadlines of the shared renewals that this member has seen, about in order of arrival. */
  readonly #shared = new Map<string, number>()
  /** Shared renewals from before this time may be missing. */
  #completeSinceMs: number
  #earliestMs = Number.POSITIVE_INFINITY
  #pausedUntilMs = 0

  constructor(nowMs: number) {
    this.#completeSinceMs = nowMs
  }

  /** When `takeDue` may next find a lease. */
  get scanAtMs(): number {
    return Math.max(this.#earliestMs, this.#pausedUntilMs)
  }

  /** Gives each lease its full TTL. That also covers any renewal that arrived before its lease was tracked. */
  track(leases: readonly TrackedLease[], nowMs: number): void {
    for (const [id, ttlMs, graceMs, version, isPostponed] of leases) {
      // A renewal may have come since the lease was due, and may last longer than this TTL.
      const deadlineMs = Math.max(nowMs + ttlMs, isPostponed ? (this.#rows.get(id)?.deadlineMs ?? 0) : 0)
      this.#rows.set(id, { ttlMs, graceMs, version, deadlineMs, retryAtMs: 0, expiryIndex: 0 })
      this.#earliestMs = Math.min(this.#earliestMs, nowMs + Math.min(ttlMs, waitMsMax))
    }
  }

  forget(ids: readonly string[]): void {
    for (const id of ids) this.#rows.delete(id)
  }

  /** Renews on the leader. The caller must apply the entry at `index` first: it expires one of these leases. */
  renew(renewals: readonly Renewal[], nowMs: number): { readonly remainingMs: number[]; readonly index: number } {
    let index = 0
    const remainingMs = renewals.map(([id, ttlMs]) => {
      const row = this.#rows.get(id)
      if (row === undefined) return -1
      if (ttlMs > 0) row.deadlineMs = nowMs + Math.max(row.ttlMs, ttlMs)
      index = Math.max(index, row.expiryIndex)
      return Math.max(0, Math.floor(row.deadlineMs - nowMs))
    })
    return { remainingMs, index }
  }

  /** Remembers renewals for the next election. */
  noteShared(renewals: readonly SharedRenewal[], nowMs: number): void {
    for (const [id, remainingMs] of renewals) {
      const deadlineMs = Math.max(nowMs + remainingMs, this.#shared.get(id) ?? 0)
      this.#shared.delete(id)
      this.#shared.set(id, deadlineMs)
    }
    for (const [id, deadlineMs] of this.#shared) {
      if (deadlineMs > nowMs) break
      this.#shared.delete(id)
    }
  }

  /** Majorities of the new voters need not overlap with those that acknowledged earlier renewals. */
  noteConfigurationChange(nowMs: number): void {
    this.#completeSinceMs = nowMs
  }

  /** What a voter tells its candidate. */
  forVote(nowMs: number): SharedRenewals {
    const current = [...this.#shared].filter(([, deadlineMs]) => deadlineMs > nowMs)
    return {
      renewals: current.map(([id, deadlineMs]) => [id, Math.ceil(deadlineMs - nowMs)]),
      completeForMs: Math.floor(nowMs - this.#completeSinceMs),
    }
  }

  noteVote({ renewals = [], completeForMs = 0 }: SharedRenewals, nowMs: number): void {
    this.noteShared(renewals, nowMs)
    this.#completeSinceMs = Math.max(this.#completeSinceMs, nowMs - completeForMs)
  }

  /**
   * Sets the deadlines of a new leader. A majority has acknowledged each shared renewal, so one of this leader's voters
   * has either reported it, or has restarted since.
   */
  beginTerm(nowMs: number): void {
    for (const [id, row] of this.#rows) {
      const promisedMs = Math.max(this.#shared.get(id) ?? 0, this.#completeSinceMs + row.ttlMs)
      row.deadlineMs = Math.max(row.deadlineMs, promisedMs, nowMs + row.graceMs)
      row.expiryIndex = 0
    }
    if (this.#rows.size > 0) this.#earliestMs = nowMs
  }

  /** The leases whose deadline has passed, earliest first. */
  takeDue(nowMs: number): readonly DueLease[] {
    if (nowMs < this.scanAtMs) return []
    const due: (readonly [string, Row])[] = []
    let earliestMs = Number.POSITIVE_INFINITY
    for (const entry of this.#rows) {
      const [, { deadlineMs, retryAtMs, expiryIndex }] = entry
      if (expiryIndex > 0) continue
      const dueMs = Math.max(deadlineMs, retryAtMs)
      if (dueMs <= nowMs) due.push(entry)
      else earliestMs = Math.min(earliestMs, dueMs, nowMs + waitMsMax)
    }
    const taken = due.sort(([, one], [, other]) => one.deadlineMs - other.deadlineMs).slice(0, duePerScanMax)
    for (const [, row] of taken) row.retryAtMs = nowMs + retryMs
    if (due.length > 0) earliestMs = Math.min(earliestMs, due.length > taken.length ? nowMs : nowMs + retryMs)
    this.#earliestMs = earliestMs
    this.#pausedUntilMs = nowMs + Math.max(scanPauseMsMin, this.#rows.size / rowsPerPauseMs)
    return taken.map(([id, { version }]) => [id, version])
  }

  /**
   * Calls `append` unless the lease was renewed or tracked again since it was reported.
   * @param append returns the index of the expiry's entry, or 0 if it was not appended
   */
  expire([id, version]: DueLease, nowMs: number, append: () => number): void {
    const row = this.#rows.get(id)
    if (row?.version === version && row.deadlineMs <= nowMs && row.expiryIndex === 0) row.expiryIndex = append()
  }
}
