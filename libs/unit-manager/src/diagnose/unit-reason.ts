/** Why a unit is not as it should be, as a value that goes through the cluster. */

/**
 * Words that programs recognise a reason by. They never change; new ones may come. `condition`, `ended` and `stopped`
 * are no failures.
 */
export type UnitReasonKind =
  // the unit file
  | 'name-taken'
  | 'masked'
  | 'not-found'
  | 'bad-setting'
  | 'unsupported'
  | 'invalid-name'
  // what a process needs to begin
  | 'missing-program'
  | 'missing-directory'
  | 'missing-file'
  | 'missing-user'
  | 'setup'
  | 'resources'
  // what became of a process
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
  | 'no-permit'
  // why a job did nothing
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
  // the machine
  | 'directory'
  | 'no-answer'

/** For a person: one sentence, the line of the unit file that it is about, and what to do. */
export type UnitReason = {
  readonly kind: UnitReasonKind
  readonly text: string
  /** The other unit that is missing here, or in the way. */
  readonly about?: string | undefined
  /** As it is written, with its number: `line 4: ExecStart=/usr/bin/web --port 80`. */
  readonly line?: string | undefined
  readonly hint?: string | undefined
}
