/** The reason why a unit failed or is not running, as the agent publishes it to the cluster. */

/**
 * Machine-readable reason codes. Existing codes never change; new ones may be added. `condition`, `ended` and `stopped`
 * are not failures.
 */
export type UnitFailureReasonKind =
  // The unit file is unusable.
  | 'name-taken'
  | 'masked'
  | 'not-found'
  | 'bad-setting'
  | 'unsupported'
  | 'invalid-name'
  // The process could not be set up.
  | 'missing-program'
  | 'missing-directory'
  | 'missing-file'
  | 'missing-user'
  | 'setup'
  | 'resources'
  // The process ended or timed out.
  | 'exited'
  | 'killed'
  | 'out-of-memory'
  | 'start-timeout'
  | 'stop-timeout'
  | 'run-timeout'
  | 'watchdog'
  | 'never-ready'
  | 'given-up'
  | 'ended'
  | 'stopped'
  | 'fenced'
  // The job was skipped or rejected.
  | 'condition'
  | 'assertion'
  | 'dependency'
  | 'missing-dependency'
  | 'missing-trigger'
  | 'service-runs'
  | 'canceled'
  | 'order-cycle'
  | 'busy'
  | 'start-refused'
  | 'stop-refused'
  | 'refused'
  // The unit directory or systemd is unavailable.
  | 'directory'
  | 'no-answer'

/** A human-readable diagnosis: one sentence, the responsible line of the unit file, and a hint. */
export type UnitFailureReason = {
  readonly kind: UnitFailureReasonKind
  readonly text: string
  /** The name of another unit that is missing on this machine or blocks this one. */
  readonly about?: string | undefined
  /** The responsible line with its number: `line 4: ExecStart=/usr/bin/web --port 80`. */
  readonly line?: string | undefined
  readonly hint?: string | undefined
}
