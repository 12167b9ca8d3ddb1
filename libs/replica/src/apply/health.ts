/** Collects the member's problems and metrics: disk space, slow flushes, overload, and state hashes that differ. */
import { assert } from '@cluster/prelude'
import type { MemberId } from '@cluster/raft'
import { ReplicaError } from '../errors.ts'
import { createReplicaMetrics, type ReplicaMetrics } from '../metrics.ts'
import { HealthProblemTracker, type MemberStall, slowDiskProblem, tooManyWritesProblem } from '../problems.ts'
import type { ProposalFailure } from '../replica.ts'
import type { LogFlushSample } from '../threads/pipeline-memory.ts'
import type { ApplyThreadDeps } from './context.ts'
import { createDiskSpaceCheck } from './disk-space.ts'
import { slowProposalSeconds } from './proposals.ts'
import { StateHashChecker } from './state-hashes.ts'

const slowFlushSeconds = 0.1
/** A diverged member runs this much longer, so that the others receive its hash and report it too. */
const divergedExitDelayMs = 1000

export class ReplicaHealth {
  readonly problems: HealthProblemTracker
  readonly hashes: StateHashChecker
  readonly metrics: ReplicaMetrics
  /** Whether the disk has space for client writes. */
  readonly hasRoom: () => boolean
  /** As the consensus thread has last reported it. */
  stall: MemberStall | undefined
  readonly #context: ApplyThreadDeps
  /** The total duration of the slow flushes since the last fast one. */
  #slowFlushesSeconds = 0

  constructor(context: ApplyThreadDeps) {
    const { machine, pipeline, timers, log, meter, metricsPrefix } = context
    this.#context = context
    this.problems = new HealthProblemTracker(log)
    this.hashes = new StateHashChecker(machine.content, timers)
    this.metrics = createReplicaMetrics(meter, metricsPrefix)
    this.hasRoom = createDiskSpaceCheck({ ...context, hasRoom: () => pipeline.hasRoom })
  }

  /** One sentence for each current problem. */
  get problemTexts(): readonly string[] {
    const { texts } = this.problems
    return this.hasRoom() ? texts : [...texts, 'the disk is full: writes are refused until there is room']
  }

  readonly noteFlush = ({ seconds, entries }: LogFlushSample): void => {
    this.metrics.flushed(seconds, entries)
    this.#slowFlushesSeconds = seconds > slowFlushSeconds ? this.#slowFlushesSeconds + seconds : 0
    if (this.#slowFlushesSeconds > slowProposalSeconds) this.problems.note(slowDiskProblem)
  }

  readonly noteFailedProposal = (failure: ProposalFailure): void => {
    this.metrics.proposalFailed(failure)
    if (failure === 'too-many') this.problems.note(tooManyWritesProblem)
  }

  compareHashes(self: MemberId, voters: readonly MemberId[]): void {
    const { timers, fail } = this.#context
    try {
      this.problems.note(this.hashes.compare(self, voters))
    } catch (error) {
      assert(error instanceof ReplicaError, 'a comparison throws only replica/wrong-state')
      timers.after(divergedExitDelayMs, () => fail(error))
    }
  }
}
