/** The difference between the desired and the observed kernel state, as readable lines. Pure. */

export type Plan = {
  /** Shell commands such as `ip route replace 10.5.34.0/24 …`. Empty if the kernel is up to date. */
  readonly lines: readonly string[]
  /** Explains each lease or route that the plan leaves out. */
  readonly notes: readonly string[]
}
