/**
 * The features that need every machine to be upgraded, and the rule by which they are admitted. As in etcd, the cluster
 * has a version, which is never higher than that of its oldest machine. Unlike there, it rises only when a feature
 * needs that, so machines can go back until then. `engine/needed-version` holds it. Pure.
 *
 * @see docs/upgrading.md
 */
import { readFleetSettings, type UnitOption } from '@cluster/unit-file'
import type { ClusterView } from './cluster-view.ts'
import { baseEngineVersion, type MachineRecord, unpublishedClusterVersion } from './codec.ts'

/** `title` begins a sentence. test/cluster-version.test.ts fails if something new is not accounted for. */
export const clusterFeatures = {
  backups: { version: 3, title: 'Backup=' },
  machineLabels: { version: 3, title: 'MachineLabel=' },
  recoverOnFailure: { version: 3, title: 'Recover=on-failure' },
  namedHealthChecks: { version: 3, title: 'HealthCheck= with https or a host name' },
  dataSuccessors: { version: 3, title: 'giving the data of one unit to another' },
  secretBatches: { version: 3, title: 'changing a secret together with files or other secrets' },
  registryLogins: { version: 3, title: 'the login of a registry' },
  rollingReplacements: { version: 3, title: 'replacing a running unit in steps' },
  largeFiles: { version: 3, title: 'shipping large files' },
  globalRestarts: { version: 3, title: 'restarting a global unit in steps' },
  hostPaths: { version: 3, title: 'CreateHostPath=' },
  maxPer: { version: 3, title: 'MaxPer=' },
  priorities: { version: 3, title: 'PlacementPriority=' },
} as const satisfies Record<string, { readonly version: number; readonly title: string }>

export type ClusterFeature = keyof typeof clusterFeatures

/** The features that a unit file uses. */
export function featuresOfUnit(name: string, options: readonly UnitOption[]): readonly ClusterFeature[] {
  const { machineLabels, maxPer, priority, recover, healthCheck: check } = readFleetSettings(name, options)
  const used: readonly (ClusterFeature | false)[] = [
    options.some((option) => option.section === 'X-Fleet' && option.name.startsWith('Backup')) && 'backups',
    options.some((option) => option.section === 'X-Fleet' && option.name === 'CreateHostPath') && 'hostPaths',
    machineLabels.length > 0 && 'machineLabels',
    Object.keys(maxPer).length > 0 && 'maxPer',
    priority !== undefined && 'priorities',
    recover === 'on-failure' && 'recoverOnFailure',
    check?.kind === 'http' && (check.isHttps === true || check.host !== undefined) && 'namedHealthChecks',
  ]
  return used.filter((feature) => feature !== false)
}

/** The lowest cluster version that has all these features. */
export const versionFor = (features: readonly ClusterFeature[]): number =>
  Math.max(baseEngineVersion, ...features.map((feature) => clusterFeatures[feature].version))

/** The version that the cluster has needed so far. */
export const clusterVersionOf = ({ records }: Pick<ClusterView, 'records'>): number =>
  records.neededEngineVersion.get('') ?? baseEngineVersion

/**
 * Whether a machine's fleetd lacks this cluster version. The original fleetd, which publishes no host name, does not
 * count: it keeps no store, and gives way by itself (docs/compatibility/fleet-v1.md).
 */
export const lacksVersion = (machine: Pick<MachineRecord, 'clusterVersion' | 'hostName'>, version: number): boolean =>
  (machine.clusterVersion ?? (machine.hostName === undefined ? version : unpublishedClusterVersion)) < version

/** Why a feature cannot be used yet. `machines` are IDs, sorted. */
type FeatureObstacle = { readonly feature: ClusterFeature; readonly machines: readonly string[] }

/** The first feature that must wait for machines. A machine that is down counts, because it may return and lead. */
export function findFeatureObstacle(
  view: Pick<ClusterView, 'records' | 'machines'>,
  features: readonly ClusterFeature[],
): FeatureObstacle | undefined {
  for (const feature of features.filter((each) => clusterFeatures[each].version > clusterVersionOf(view))) {
    const machines = [...new Map([...view.records.machineRecord, ...view.machines])]
      .flatMap(([id, machine]) => (lacksVersion(machine, clusterFeatures[feature].version) ? id : []))
      .sort()
    if (machines.length > 0) return { feature, machines }
  }
  return undefined
}
