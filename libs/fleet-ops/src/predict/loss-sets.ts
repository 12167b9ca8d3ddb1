/** Predicts the loss of many sets of machines, one set at a time. */
import type { ClusterMirror } from '../mirror/cluster-mirror.ts'
import { isQuorumLost } from './losses.ts'
import { type PredictedMoves, predictMoves } from './predict-moves.ts'

/** What happens if these machines, given by ID, are lost together. */
export type PredictedLoss = PredictedMoves & { readonly machines: readonly string[] }

/** `failing` of the `done` sets are not safe. Of equally bad sets, the first is the `worst`. */
export type LossSearch = {
  readonly done: number
  readonly failing: number
  readonly latest: PredictedLoss
  readonly worst: PredictedLoss
}

/** Yields after every set, so that the caller can show progress or stop. The last value is the result. */
export function* searchLosses(cluster: ClusterMirror, sets: Iterable<readonly string[]>): Generator<LossSearch> {
  // Asked once: after a pause, another call would take a shared planner back to this mirror's state.
  const planner = cluster.planner()
  const pinned = { ...cluster, planner: () => planner }
  let done = 0
  let failing = 0
  let worst: PredictedLoss | undefined
  for (const machines of sets) {
    const latest = { ...predictMoves(pinned, { lost: machines }), machines }
    done++
    if (!latest.isSafe) failing++
    if (worst === undefined || compareLosses(latest, worst) < 0) worst = latest
    yield { done, failing, latest, worst }
  }
}

const measuresOfHarm: readonly ((loss: PredictedLoss) => number)[] = [
  ({ effects }) => Number(effects.some(isQuorumLost)),
  ({ isSafe }) => Number(!isSafe),
  ({ unplaced, held }) => unplaced.length + held.length,
  ({ unplaced }) => unplaced.length,
  ({ moves }) => moves.length,
  ({ attempt }) => attempt.loads.reduce((most, { after = 0 }) => Math.max(most, after), 0),
]

/** Orders losses, the worst first. */
export const compareLosses = (one: PredictedLoss, other: PredictedLoss): number =>
  measuresOfHarm.reduce((order, harm) => order || harm(other) - harm(one), 0)
