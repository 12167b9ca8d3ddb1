/** Tells which machine each member of the store runs on. Pure. */

import { canAcknowledge, type FleetStoreMember } from '@cluster/fleet-api'
import { urlHostname } from '@cluster/http'
import type { ObservedStoreMember } from '@cluster/rollout'
import type { ClusterView } from '../../registry/cluster-view.ts'

/** A member that has restarted counts as healthy again when it lacks at most this many log entries. */
const behindMax = 1000

/** An embedded member is named after its machine. A member of an etcd or kvd is recognised by its address. */
export function locateStoreMembers(
  { machines, records }: ClusterView,
  members: readonly FleetStoreMember[],
): readonly ObservedStoreMember[] {
  const known = [...new Map([...records.machineRecord, ...machines])]
  return members.map((member) => {
    const { id, name, peerUrls, votes, behind = 0 } = member
    const hosts = peerUrls.filter((url) => URL.canParse(url)).map(urlHostname)
    const matches = [
      known.filter(([machine]) => machine === name),
      known.filter(([, { hostName = '' }]) => hostName !== '' && [name, ...hosts].includes(hostName)),
      known.filter(([, { publicIp }]) => hosts.includes(publicIp)),
    ]
    // Machines from one image may share a host name; their addresses then tell them apart.
    const there = matches.find(({ length }) => length === 1) ?? matches.find(({ length }) => length > 0) ?? []
    // A member still answers while its machine shuts down, as after a reboot by hand or a late cancellation.
    const isShuttingDown = there.some(([machine]) => machines.get(machine)?.shutdown !== undefined)
    return {
      name: name || (peerUrls[0] ?? id),
      machines: there.map(([machine]) => machine),
      votes,
      isHealthy: canAcknowledge(member) && behind <= behindMax && !isShuttingDown,
    }
  })
}

/** Agents reach the store only through its gateways, so those reboot one at a time, like members without a vote. */
export const observeGateways = ({ machines }: ClusterView, gateways: readonly string[]): ObservedStoreMember[] =>
  gateways.map((id) => ({
    name: id,
    machines: [id],
    votes: false,
    isHealthy: machines.has(id) && machines.get(id)?.shutdown === undefined,
  }))
