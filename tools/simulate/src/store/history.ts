/**
 * One line of committed entries, with the checkers for it. A cluster has one history until an operator forces a new
 * cluster, restores a backup, or lets members found the cluster again. Every data directory belongs to one history.
 */
import { RaftInvariantChecker, type SimulationEnvironment } from '@cluster/testing/internal/sim'
import { StoreChecker } from './store-checker.ts'
import { MvccChecker } from './v3/mvcc-checker.ts'
import type { Watch } from './watch.ts'

export class History {
  readonly raft = new RaftInvariantChecker()
  readonly store: StoreChecker
  readonly mvcc: MvccChecker
  readonly watches: Watch[] = []
  /** The members whose addition is committed. */
  readonly added = new Set<string>()
  /** Those of them that were added as learners. */
  readonly learners = new Set<string>()
  /** The members whose removal is committed, with the index of that entry. */
  readonly removed = new Map<string, number>()
  readonly #world: SimulationEnvironment

  constructor(
    world: SimulationEnvironment,
    store = new StoreChecker(() => world.timeline.nowMs),
    mvcc = new MvccChecker(() => world.timeline.nowMs),
  ) {
    this.#world = world
    this.store = store
    this.mvcc = mvcc
  }

  get position(): { readonly index: number; readonly storeIndex: number } {
    return { index: this.raft.committedIndex, storeIndex: this.store.endedAt }
  }

  /** A history that must contain this one up to `storeIndex` and `revision`. Later writes may be lost. */
  fork({ storeIndex, revision }: { readonly storeIndex: number; readonly revision: number }): History {
    return new History(this.#world, this.store.fork(storeIndex), this.mvcc.fork(revision))
  }
}
