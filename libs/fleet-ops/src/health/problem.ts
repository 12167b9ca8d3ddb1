/** The problems that `fleetctl status` and fleetd's metrics report. */

/** The kinds of problems, most urgent first. Each has a scenario in apps/fleetctl/test/remedies.test.ts. */
export const problemKinds = [
  'store-quorum',
  'store',
  'store-tolerance',
  'unanswered',
  'duplicate-id',
  'reboot',
  'away',
  'address',
  'address-mismatch',
  'certificate',
  'authority',
  'engine',
  'brake',
  'backup',
  'secrets',
  'stale',
  'machine',
  'application',
  'unreadable',
  'data',
  'failed',
  'restarting',
  'not-ready',
  'stopped',
  'stray',
  'outdated',
  'not-loaded',
  'starting',
  'waiting',
] as const

/** The kind of a `ClusterProblem`. Compare it instead of the text, which may change. */
export type ProblemKind = (typeof problemKinds)[number]

/** Something that needs an operator's attention. The keys are part of the JSON output of `fleetctl status`. */
export type ClusterProblem = {
  readonly kind: ProblemKind
  /** The unit name, machine ID or store member ID. */
  readonly about?: string
  /** Names machines by their full ID, which printers replace by a label. */
  readonly message: string
  /** Details, most important first: why a unit cannot be scheduled, or why a store member is not reached. */
  readonly reasons?: readonly string[]
  /** The remedy: a command that fixes or explains the problem, alone or after a text that ends in a colon. */
  readonly next: string
}

/** The remedy for a fleetd that does not do its work: its log has the cause. */
export const readFleetdLog = (machine: string): string => `on ${machine}: journalctl -u fleetd -n 50`
