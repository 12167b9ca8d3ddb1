import type { RevisionSource } from '@cluster/rollout'
import { isMachineUp, machineLabel } from '../cluster/machine-label.ts'
import { readKnownMachines } from '../cluster/read-snapshot.ts'
import { ifSupported, type OpsContext, undefinedOnAgent } from '../context.ts'

/**
 * Reads what `buildRevision` needs to know about the cluster.
 *
 * @param newSecrets the secrets that come with the revision, by name
 * @throws FleetApiError
 */
export async function readRevisionFacts(context: OpsContext, newSecrets: object = {}) {
  const { fleet, signal } = context
  const [units, machines, stored] = await Promise.all([
    fleet.listUnits(signal),
    readKnownMachines(context),
    ifSupported(fleet.listSecrets(signal)).catch(undefinedOnAgent),
  ])
  const outdated = [...machines.values()].find((machine) => isMachineUp(machine) && machine.capacity === undefined)
  return {
    cluster: new Map(units.map((unit) => [unit.name, unit.options])),
    machines: [...machines.values()],
    secretsOf:
      stored &&
      ((application) => [
        ...stored.secrets.flatMap((secret) => (secret.application === application ? secret.name : [])),
        ...Object.keys(newSecrets),
      ]),
    outdatedMachine: outdated && machineLabel(outdated.id, machines),
    // A machine that is too old holds nothing back. Other defaults would rewrite, and so restart, the units with data.
    isMixed: [...machines.values()].some(({ versionSkew }) => versionSkew === 'behind'),
  } satisfies Partial<RevisionSource>
}
