/**
 * The cluster version, and the rule by which features are admitted. As in etcd, the cluster has a version, which is never
 * higher than that of its oldest machine. Unlike there, it rises only when a feature needs that, so machines can go back
 * until then. `engine/needed-version` holds it. Pure.
 *
 * @see docs/upgrading.md
 */
import type { UnitOption } from '@cluster/unit-file/internal'
import { type ClusterFeature, clusterFeatures } from './cluster-features.ts'
import type { ClusterView } from './cluster-view.ts'
import { baseEngineVersion, type MachineRecord } from './codec.ts'

/** The features that any of these unit files uses. */
export const featuresOfUnits = (units: readonly (readonly UnitOption[])[]): readonly ClusterFeature[] =>
  clusterFeatures.filter(({ isUsedBy }) => units.some(isUsedBy))

/** The lowest cluster version that has all these features. */
export const versionFor = (features: readonly ClusterFeature[]): number =>
  Math.max(baseEngineVersion, ...features.map(({ version }) => version))

/** The highest cluster version that this fleetd implements. If the registry has a higher one, it does not lead. */
export const engineVersion = versionFor(clusterFeatures)

/** The version that the cluster has needed so far. */
export const clusterVersionOf = ({ records }: Pick<ClusterView, 'records'>): number =>
  records.neededEngineVersion.get('') ?? baseEngineVersion

/** Whether a machine's fleetd lacks this cluster version. */
export const lacksVersion = (machine: Pick<MachineRecord, 'clusterVersion'>, version: number): boolean =>
  (machine.clusterVersion ?? baseEngineVersion) < version

/** Why a feature cannot be used yet. `machines` are IDs, sorted. */
type FeatureObstacle = { readonly feature: ClusterFeature; readonly machines: readonly string[] }

/** The first feature that must wait for machines. A machine that is down counts, because it may return and lead. */
export function findFeatureObstacle(
  view: Pick<ClusterView, 'records' | 'machines'>,
  features: readonly ClusterFeature[],
): FeatureObstacle | undefined {
  for (const feature of features.filter(({ version }) => version > clusterVersionOf(view))) {
    const machines = [...new Map([...view.records.machineRecord, ...view.machines])]
      .flatMap(([id, machine]) => (lacksVersion(machine, feature.version) ? id : []))
      .sort()
    if (machines.length > 0) return { feature, machines }
  }
  return undefined
}
