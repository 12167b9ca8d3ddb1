/** What the trackers of machines, units and steps get and give. */
import type { RegistryChange } from '../../observed-cluster.ts'
import type { ClusterView } from '../../registry/cluster-view.ts'
import type { EventSubject, StoredEvent } from '../../registry/event-codec.ts'

/** One view, with the names that may differ from the view before. With `resync`, all may. */
export type Observation = RegistryChange & { readonly view: ClusterView; readonly atMs: number }

/** An event without its time. */
export type DerivedEvent = Omit<StoredEvent, 'atMs'>

/** A view and its time. The first one is the baseline, whose events `emit` drops. */
export type Moment = Pick<Observation, 'view' | 'atMs'> & {
  readonly isBaseline: boolean
  readonly emit: (
    subjectKind: EventSubject['subjectKind'],
    subject: string,
    event: DerivedEvent & { atMs?: number },
  ) => void
}

/** The keys of all these maps. */
export const allKeys = (...maps: readonly ReadonlyMap<string, unknown>[]): ReadonlySet<string> =>
  new Set(maps.flatMap((map) => [...map.keys()]))
