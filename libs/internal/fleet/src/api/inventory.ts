/** The `inventory` routes, an extension of fleet's API: all machines that the cluster knows, also those that are down. */
import type { FleetKnownMachine } from '@cluster/fleet-api'
import { getOrCreate } from '@cluster/prelude'
import { isAwaitedAgent } from '../registry/awaited-agents.ts'
import { clusterVersionOf, engineVersion, lacksVersion } from '../registry/cluster-version.ts'
import type { ClusterView } from '../registry/cluster-view.ts'
import { mergeMetadata } from '../registry/machine-metadata.ts'
import type { RouteHandler } from './context.ts'
import { toCordonState } from './machines.ts'
import { pagedReply } from './pages.ts'
import { toReboots } from './reboots.ts'
import { errorReply } from './reply.ts'

export const listKnownMachines: RouteHandler<'listKnownMachines'> = (context, call) =>
  pagedReply(context, call, knownMachines, (machine) => machine)

/** Refuses a machine that is up or has a certificate, because it could register again at any time. */
export const forgetMachine: RouteHandler<'forgetMachine'> = async (
  { registry, certificates },
  { name, input, signal, noteRequest },
) => {
  if ((await certificates?.(signal))?.some(({ machineId }) => machineId === name))
    return errorReply(409, `the machine has a certificate; use: fleetctl machine revoke ${name}`)
  if ((await registry.readMachine(name, signal)) !== undefined)
    return errorReply(409, 'the machine is up; shut it down or stop its fleetd first')
  noteRequest('machine', name, 'forget')
  if (!input.isDryRun) await registry.forgetMachine(name)
  return undefined
}

/**
 * The machines that are registered, recorded or cordoned, or on which a unit is placed, by ID. The last two may have no
 * record, if they left before the cluster was taken over from fleet 1.0.
 */
export function knownMachines(view: ClusterView): readonly FleetKnownMachine[] {
  const { machines, cordons, dynamicMetadata, records } = view
  const { placed, global, allocated } = countUnits(view)
  const ids = new Set([...machines.keys(), ...records.machineRecord.keys(), ...cordons.keys(), ...placed.keys()])
  const reboots = new Map(toReboots(view).map(({ machineId, hostName: _, ...reboot }) => [machineId, reboot]))
  return [...ids].sort().map((id) => {
    const [live, record, cordon] = [machines.get(id), records.machineRecord.get(id), toCordonState(cordons.get(id))]
    const { publicIp = '', metadata = {}, version, hostName, isAgent } = live ?? record ?? {}
    const reboot = reboots.get(id)
    const stateOf = (): FleetKnownMachine['state'] => {
      if (live === undefined) return record?.isShutDown || reboot?.state === 'cleared' ? 'shut-down' : 'lost'
      if (live.shutdown !== undefined || reboot?.state === 'cleared') return 'shutting-down'
      if (reboot?.state === 'leaving' || live.fault?.isLasting) return 'draining'
      return cordon === 'draining' && !placed.has(id) && !hasUnitToStop(view, id)
        ? 'drained'
        : (cordon ?? (live.fault ? 'cordoned' : 'up'))
    }
    return {
      id,
      primaryIp: publicIp,
      reportedIp: live?.reportedIp,
      overlayNeedsIpv4: live?.overlayNeedsIpv4,
      hostName,
      metadata: mergeMetadata(metadata, dynamicMetadata.get(id)),
      apiMetadata: live?.apiMetadata,
      cordon,
      cordonedAtMs: cordons.get(id)?.atMs,
      cordonedBy: cordons.get(id)?.by,
      role: (live ?? record) && (isAgent ? 'agent' : 'member'),
      isEngineDisabled: (live?.engineDisabled && !isAgent) || undefined,
      reboot,
      fault: live?.fault,
      leftovers: live?.leftovers,
      memoryPressure: live?.memoryPressure,
      resolvesNames: live?.resolvesNames,
      overlay: live?.overlay,
      bootId: live?.bootId,
      state: stateOf(),
      version,
      versionSkew: versionSkewOf(live ?? record, view),
      units: (placed.get(id) ?? 0) + (live === undefined ? 0 : (global.get(id) ?? 0)),
      capacity: live?.capacity,
      allocated: live && allocated.get(id),
      isAwaited: isAwaitedAgent(view, id) || undefined,
      downSinceMs: live === undefined ? record?.downSinceMs : undefined,
    }
  })
}

/** Whether a machine without placed units still reports one that it must stop: moved, unloaded or destroyed. */
function hasUnitToStop({ units, states }: ClusterView, machineId: string): boolean {
  for (const [name, byMachine] of states) {
    const unit = units.get(name)
    const staysAsGlobal = unit?.requirements.global && (unit.targetState ?? 'inactive') !== 'inactive'
    if (byMachine.has(machineId) && !staysAsGlobal) return true
  }
  return false
}

function versionSkewOf(machine: Parameters<typeof lacksVersion>[0] | undefined, view: ClusterView) {
  if (machine === undefined) return undefined
  if (lacksVersion(machine, clusterVersionOf(view))) return 'too-old'
  return lacksVersion(machine, engineVersion) ? 'behind' : undefined
}

/** For each machine, the number of units that are placed on it and of global units that it has loaded, and their needs. */
function countUnits({ units, states }: ClusterView) {
  const [placed, global] = [new Map<string, number>(), new Map<string, number>()]
  const needed = new Map<string, Map<string, number>>()
  const needsOn = (id: string) => getOrCreate(needed, id, () => new Map())
  const count = (counts: Map<string, number>, key: string, by = 1) => counts.set(key, (counts.get(key) ?? 0) + by)
  for (const { name, machine, requirements, needs = {}, targetState = 'inactive' } of units.values()) {
    for (const id of requirements.global ? (states.get(name)?.keys() ?? []) : machine === undefined ? [] : [machine]) {
      count(requirements.global ? global : placed, id)
      if (targetState === 'inactive') continue
      for (const [resource, amount] of Object.entries(needs)) count(needsOn(id), resource, amount)
    }
  }
  return { placed, global, allocated: new Map(Array.from(needed, ([id, sums]) => [id, Object.fromEntries(sums)])) }
}
