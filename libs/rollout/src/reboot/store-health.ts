/** Decides whether the store can do without a machine. */

/** A member of the store, as the reboot planner sees it. */
export type ObservedStoreMember = {
  readonly name: string
  /** The machines that it may run on: none if it is outside the cluster, several if its address is ambiguous. */
  readonly machines: readonly string[]
  readonly votes: boolean
  /** It answers, can commit, and has caught up. */
  readonly isHealthy: boolean
}
