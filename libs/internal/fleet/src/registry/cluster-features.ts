/**
 * The features that need every machine to be upgraded first. `cluster-version.ts` has the rule by which they are admitted.
 *
 * @see docs/releasing.md
 */
import type { UnitOption } from '@cluster/unit-file/internal'

export type ClusterFeature = {
  /** The name in the JSON of a plan, and in the log. */
  readonly name: string
  /** Begins a sentence. */
  readonly title: string
  /** The cluster version that has brought it. */
  readonly version: number
  readonly isUsedBy: (unit: readonly UnitOption[]) => boolean
}

/** Empty, because the first release has cluster version 1. Tests and the lab replace this table to get a later release. */
export const clusterFeatures: readonly ClusterFeature[] = []
