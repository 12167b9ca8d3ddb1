/** Refuses a feature until every machine has it, and raises the cluster version before its first use. */
import type { Refusal } from '@cluster/rollout'
import { type ClusterFeature, clusterFeatures, findFeatureObstacle, versionFor } from '../registry/cluster-version.ts'
import { type ClusterView, machineNamer } from '../registry/cluster-view.ts'
import { baseEngineVersion } from '../registry/codec.ts'
import type { ApiContext } from './context.ts'
import { type ErrorReply, errorReply } from './reply.ts'

const machinesNamedMax = 10
/** A conflict means that another writer has raised the version, which happens only once for each version. */
const attemptsMax = 4

/** The refusal of the first feature that some machine lacks. */
export function featureRefusal(view: ClusterView, features: readonly ClusterFeature[]): Refusal | undefined {
  const obstacle = findFeatureObstacle(view, features)
  if (obstacle === undefined) return undefined
  const { feature, machines } = obstacle
  const nameOf = machineNamer(view)
  const names = machines
    .slice(0, machinesNamedMax)
    .map((id) => `${nameOf(id)}${view.machines.has(id) ? '' : ' (down)'}`)
  const more = machines.length > names.length ? ` and ${machines.length - names.length} more` : ''
  return {
    kind: 'not-possible',
    text: `${clusterFeatures[feature].title} needs a newer fleetd on ${names.join(', ')}${more}`,
    hint: `upgrade ${machines.length === 1 ? 'that machine' : 'those machines'} first; "fleetctl list-machines" shows the versions`,
  }
}

/**
 * Returns the refusal of these features, or else raises the cluster version to theirs. Call it before the first write
 * that depends on them. A dry run raises nothing.
 */
export async function enableFeatures(
  { registry, readView, events }: ApiContext,
  features: readonly ClusterFeature[],
  { signal, isDryRun }: { readonly signal: AbortSignal; readonly isDryRun?: boolean | undefined },
): Promise<ErrorReply | undefined> {
  if (features.length === 0) return undefined
  const [key, version] = [registry.api.keys.neededEngineVersion(), versionFor(features)]
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const stored = await key.get(signal)
    if ((stored ?? baseEngineVersion) >= version) return undefined
    const refusal = featureRefusal(await readView(1, signal), features)
    if (refusal !== undefined) return errorReply(409, `${refusal.text}\n  ${refusal.hint}`)
    if (isDryRun) return undefined
    if ((await key.swap(stored, version, signal)) === undefined) continue
    events.clusterVersionRaised({ version, features: features.join() })
    return undefined
  }
  return errorReply(409, 'the cluster version could not be raised; try again')
}
