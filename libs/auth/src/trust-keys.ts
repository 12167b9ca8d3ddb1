/**
 * The store keys below `prefix` through which the cluster's CA and the machines communicate. `@cluster/trust` reads and
 * writes them, and agents' permissions refer to them. All machines watch `updates`; only the CA needs `reports`.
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
})
