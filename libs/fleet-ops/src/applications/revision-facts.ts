import type { RevisionSource } from '@cluster/rollout'
import { isMachineUp, machineLabel } from '../cluster/machine-label.ts'
import { readKnownMachines } from '../cluster/read-snapshot.ts'
import type { OpsContext } from '../context.ts'

/** Reads what `buildRevision` needs to know about the cluster. @throws FleetApiError */
export async function readRevisionFacts(context: OpsContext) {
  const [units, machines] = await Promise.all([context.fleet.listUnits(context.signal), readKnownMachines(context)])
  const outdated = [...machines.values()].find((machine) => isMachineUp(machine) && machine.capacity === undefined)
  return {
    cluster: new Map(units.map((unit) => [unit.name, unit.options])),
    outdatedMachine: outdated && machineLabel(outdated.id, machines),
    // A machine that is too old holds nothing back. Other defaults would rewrite, and so restart, the units with data.
    isMixed: [...machines.values()].some(({ versionSkew }) => versionSkew === 'behind'),
  } satisfies Partial<RevisionSource>
}
