/** The reason why a unit failed or is not running, as the agent publishes it to the cluster. */
import type { UnitFailureKind } from '@cluster/unit-file/internal'

/** A human-readable diagnosis: one sentence, the responsible line of the unit file, and a hint. */
export type UnitFailureReason = {
  readonly kind: UnitFailureKind
  readonly text: string
  /** The name of another unit that is missing on this machine or blocks this one. */
  readonly about?: string | undefined
  /** The responsible line with its number: `line 4: ExecStart=/usr/bin/web --port 80`. */
  readonly line?: string | undefined
  readonly hint?: string | undefined
}
