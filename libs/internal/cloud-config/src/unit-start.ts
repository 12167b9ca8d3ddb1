/** Decides, from repeated observations of a unit, whether its start has succeeded. */

/** What `systemctl show` says about a unit. */
export type UnitStatus = {
  readonly activeState: string
  readonly subState: string
  readonly result: string
  readonly invocationId: string
  readonly restarts: number
  readonly hasJob: boolean
  /** Whether a condition of the unit has prevented its last start. */
  readonly isSkipped: boolean
}

/** The outcome of the `systemctl` command that waits for the unit's job. */
export type JobOutcome = { readonly kind: 'pending' | 'done' } | { readonly kind: 'failed'; readonly message: string }

/** How far the start of a unit has come. `started`, `skipped` and `failed` are final. */
export type StartVerdict =
  /** `running`: active, but not yet for long enough. `started`: it stayed active, or has finished with success. */
  | { readonly kind: 'starting' | 'running' | 'started' | 'skipped' }
  | { readonly kind: 'failed'; readonly reason: string }

/** The verdict so far, with what the next one needs to know of the past. */
export type StartProgress = {
  readonly verdict: StartVerdict
  readonly status: UnitStatus
  readonly activeSinceMs: number | undefined
  readonly firstFailureMs: number | undefined
}

/** A service of `Type=simple` is active as soon as it is forked. It counts as started once it has run this long. */
const settleMs = 3000

/** How long a unit with `Restart=` may keep failing. At boot, a first try often fails because the store is not ready. */
const recoveryMs = 20_000

/** Takes the next observation into account. @param before `undefined` for the first one */
export function followStart(
  before: StartProgress | undefined,
  status: UnitStatus,
  job: JobOutcome,
  nowMs: number,
): StartProgress {
  const { activeState, result } = status
  const awaitsRestart = status.subState.includes('auto-restart')
  const isFailing = awaitsRestart ? result !== 'success' : status.restarts > (before?.status.restarts ?? Infinity)
  const firstFailureMs = before?.firstFailureMs ?? (isFailing ? nowMs : undefined)
  const isSameRun = before?.status.invocationId === status.invocationId
  const activeSinceMs = activeState === 'active' ? ((isSameRun ? before.activeSinceMs : undefined) ?? nowMs) : undefined
  const verdict = (): StartVerdict => {
    if (isFailing && nowMs - (firstFailureMs ?? nowMs) >= recoveryMs)
      return { kind: 'failed', reason: 'it keeps failing' }
    if (isFailing || job.kind === 'pending' || status.hasJob) return { kind: 'starting' }
    if (awaitsRestart) return { kind: 'started' }
    if (activeState === 'failed') return { kind: 'failed', reason: `it failed (${result})` }
    const hasRestarted = firstFailureMs !== undefined || status.restarts > 0
    if (job.kind === 'failed' && (activeState === 'inactive' || !hasRestarted))
      return { kind: 'failed', reason: job.message }
    if (activeState === 'inactive') return { kind: status.isSkipped ? 'skipped' : 'started' }
    if (activeSinceMs === undefined) return { kind: 'starting' }
    return { kind: nowMs - activeSinceMs >= settleMs ? 'started' : 'running' }
  }
  return { verdict: verdict(), status, activeSinceMs, firstFailureMs }
}
