import type { Key } from '@cluster/kv'

/** The keys below `prefix` through which the CA and the machines communicate. All machines watch `updates`; only the CA needs `reports`. */
export const trustKeysOf = (prefix: Key) => ({
  updates: `${prefix}/news`,
  revocationLists: `${prefix}/news/revoked`,
  trustBundle: `${prefix}/news/authorities`,
  certificate: (machine: string): Key => `${prefix}/news/certificate-${machine}`,
  reports: `${prefix}/machines`,
})
