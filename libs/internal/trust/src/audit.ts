/** One entry for the audit log: a join attempt, or a request that an agent was denied. */
export type TrustAuditEntry = {
  readonly user: string
  readonly address: string
  readonly method: string
  readonly path: string
  readonly status: number
  /** Why the request was allowed or denied. */
  readonly rule: string
}
