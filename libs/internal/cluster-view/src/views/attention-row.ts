import { formatAge } from '@cluster/fleet-ops/internal'
import type { Cluster } from '../cluster.ts'
import type { RolloutProgress } from '../rollout-progress.ts'
import type { Tone } from '../status.ts'

/** The screen that a row's button opens. */
export type Destination =
  | { readonly screen: 'unit'; readonly name: string; readonly tab?: 'log' | undefined }
  | { readonly screen: 'application'; readonly name: string }
  | { readonly screen: 'machine'; readonly id: string }
  | { readonly screen: 'units' | 'machines'; readonly filter: string }
  | { readonly screen: 'store' | 'reboots' }

export type AttentionRow = {
  readonly key: string
  readonly tone: Tone
  readonly subject: string
  /** The list of the row's units, if it has several. */
  readonly subjectLink?: Destination | undefined
  readonly text: string
  /** Reasons, and a remedy that no screen offers. */
  readonly details: readonly string[]
  /** Of the oldest problem in the row. */
  readonly age: string | undefined
  readonly progress?: RolloutProgress | undefined
  readonly next: { readonly text: string; readonly to: Destination } | undefined
  /** A unit of the row that has no machine. The scheduler can tell why, after `lead`. */
  readonly unplaced?: { readonly unit: string; readonly lead: string } | undefined
}

/** A row names at most this many units, machines or reasons. */
export const namedMax = 3

export const showReboots = { text: 'Show', to: { screen: 'reboots' } } as const

/** The age of the oldest time. */
export function ageOf({ nowMs }: Cluster, times: readonly (number | undefined)[]): string | undefined {
  const oldest = times.reduce<number>((min, time) => Math.min(min, time ?? min), Number.POSITIVE_INFINITY)
  return Number.isFinite(oldest) ? formatAge(nowMs - oldest) : undefined
}
