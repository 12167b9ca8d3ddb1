/** The internal state shared by the store, the snapshot writer and the restore. */
import type { StoreCounters } from './stats.ts'
import type { Tree } from './tree.ts'
import type { WatchHistory } from './watch-history.ts'

/** The complete state of a store, except its watchers. */
export type StoreState = {
  readonly tree: Tree
  readonly history: WatchHistory
  readonly counters: StoreCounters
  readonly sliceNodesMax: number
  readonly partBytesMax: number
  readonly reclaimSteps: number
  index: number
}
