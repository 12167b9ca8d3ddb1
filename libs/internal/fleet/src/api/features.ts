/** Refuses a feature until every machine has it, and raises the cluster version before its first use. */

import type { ApplicationPlan, RefusalFact } from '@cluster/fleet-api'
import type { ClusterFeature } from '../registry/cluster-features.ts'
import { clusterVersionOf, findFeatureObstacle, versionFor } from '../registry/cluster-version.ts'
import { type ClusterView, machineNamer } from '../registry/cluster-view.ts'
import { baseEngineVersion } from '../registry/codec.ts'
import type { ApiContext } from './context.ts'
import { type ErrorReply, errorReply, refusalReply } from './reply.ts'

const machinesNamedMax = 10
/** A conflict means that another writer has raised the version, which happens only once for each version. */
const attemptsMax = 4

/** The refusal of the first feature that some machine lacks. */
export function featureRefusal(view: ClusterView, features: readonly ClusterFeature[]): RefusalFact | undefined {
  const obstacle = findFeatureObstacle(view, features)
  if (obstacle === undefined) return undefined
  const { feature, machines } = obstacle
  const named = machines.slice(0, machinesNamedMax).map((id) => ({ id, isUp: view.machines.has(id) }))
  return {
    kind: 'outdated-machines',
    feature: feature.title,
    machines: named,
    others: machines.length - named.length,
    isAnyDown: machines.some((id) => !view.machines.has(id)),
  }
}

/** The raise of the cluster version that the use of these features would cause, if any. */
export function planVersionRaise(view: ClusterView, used: readonly ClusterFeature[]): ApplicationPlan['versionRaise'] {
  const raising = used.filter(({ version }) => version > clusterVersionOf(view))
  if (raising.length === 0) return undefined
  return { to: versionFor(raising), features: raising.map(({ name, title }) => ({ name, title })) }
}

/**
 * Returns the refusal of these features, or else raises the cluster version to theirs. Call it before the first write
 * that depends on them.
 */
export async function enableFeatures(
  { registry, readView, events }: ApiContext,
  features: readonly ClusterFeature[],
  signal: AbortSignal,
): Promise<ErrorReply | undefined> {
  if (features.length === 0) return undefined
  const [key, version] = [registry.api.keys.neededEngineVersion(), versionFor(features)]
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const stored = await key.get(signal)
    if ((stored ?? baseEngineVersion) >= version) return undefined
    const view = await readView(1, signal)
    const refusal = featureRefusal(view, features)
    if (refusal !== undefined) return refusalReply(refusal, { nameOf: machineNamer(view) })
    if ((await key.swap(stored, version, signal)) === undefined) continue
    events.clusterVersionRaised({ version, features: features.map(({ name }) => name).join() })
    return undefined
  }
  return errorReply(409, 'the cluster version could not be raised; try again')
}
