import type { RevisionSource } from '@cluster/rollout'
import { readKnownMachines } from '../cluster/read-snapshot.ts'
import { type OpsContext, undefinedOnAgent } from '../context.ts'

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
    fleet.listSecrets(signal).catch(undefinedOnAgent),
  ])
  return {
    cluster: new Map(units.map((unit) => [unit.name, unit.options])),
    machines: [...machines.values()],
    secretsOf:
      stored &&
      ((application) => [
        ...stored.secrets.flatMap((secret) => (secret.application === application ? secret.name : [])),
        ...Object.keys(newSecrets),
      ]),
  } satisfies Partial<RevisionSource>
}
