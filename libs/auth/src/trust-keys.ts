/**
 * The store keys shared by the cluster's CA and the machines; see `@cluster/trust`. The CA publishes CRLs, the trust
 * bundle and certificates below `updates`, which all machines watch. Machines report to the CA below `reports`.
 */
export const trustStoreKeyPaths = (prefix: string) => ({
  updates: `${prefix}/news`,
  revocationLists: `${prefix}/news/revoked`,
  trustBundle: `${prefix}/news/authorities`,
  /** A renewed certificate, which its machine deletes after installing it. */
  certificate: (machine: string): string => `${prefix}/news/certificate-${machine}`,
  reports: `${prefix}/machines`,
  /** The key in which a machine reports the certificate that it uses and the CAs that it trusts. */
  report: (machine: string): string => `${prefix}/machines/${machine}`,
  /** The CA's record of the certificates that it has issued: one key for each machine ID. */
  ledger: `${prefix}/issued`,
  /** What each member says about its copy of the CA and its backups: one key for each machine ID. */
  members: `${prefix}/members`,
  /** The store's timelines and members, by which machines recognise state from the past. */
  history: `${prefix}/history`,
  /** When a member has last found that its etcd had gone back. */
  restored: `${prefix}/restored`,
  /** What each member has found when it compared histories: one key for each machine ID, while there is a conflict. */
  conflicts: `${prefix}/conflicts`,
  /** The CA with its encrypted keys, and the join tokens. They are beside the prefix, because agents read all below it. */
  authority: `${prefix.replace(/-trust$/, '')}-authority`,
})
