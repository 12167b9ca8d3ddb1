/** The remedies of `fleetctl status`, for a screen that offers their commands to be copied. */

import type { Remedy } from '@cluster/fleet-ops'
import { describeRemedy, shellQuoted, withMachineArguments } from '@cluster/fleet-ops/internal'
import type { Cluster } from './cluster.ts'
import { machineName } from './machine-name.ts'

/** A remedy as its advice, which is empty if there is none, and its command. */
export function showRemedy(remedy: Remedy, cluster: Cluster | undefined) {
  // A label may contain the address that a machine reports, so it must not become part of a command.
  const argument = (id: string): string => (cluster === undefined ? id : shellQuoted(machineName(cluster, id)))
  const { command, ...advice } = withMachineArguments(remedy, argument)
  return { text: describeRemedy(advice), command }
}
