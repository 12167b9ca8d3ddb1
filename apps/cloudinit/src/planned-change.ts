export type PlannedHostChange = {
  /** The diff that is shown to the user. */
  readonly details?: readonly string[]
  /** Whether the change needs a `systemctl daemon-reload`. */
  readonly isForSystemd?: boolean
  /** `make` only confirms that the machine is as wanted. That is not reported as a change. */
  readonly isCheck?: boolean
  readonly make: () => Promise<unknown>
}
