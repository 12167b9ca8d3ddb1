import type { Keyspace } from '@cluster/subnet/internal'

/** The interface alias (`ip link set alias`) that marks this network's devices, so other networks leave them alone. */
export const networkDeviceAlias = ({ root }: Keyspace): string =>
  `cluster-overlay:${root.replace(/[^A-Za-z0-9_.:/-]/g, '_')}`
