/**
 * The consensus thread: sits between the apply thread, the log thread and the other members. It first replays the log
 * (recovery.ts), then runs Raft (raft-driver.ts). It never decodes a command.
 *
 * @see docs/decisions/013-replication.md for which thread owns which state
 */
import type { Random } from '@cluster/prelude'
import { assert } from '@cluster/prelude'
import { Raft, type RaftOptions } from '@cluster/raft'
import type { UnflushedLogWrites } from '../threads/flush-wait.ts'
import type {
  ApplyToConsensusMessage,
  ConsensusToApplyMessage,
  ConsensusToLogMessage,
  LogToConsensusMessage,
} from '../threads/messages.ts'
import { RingOutbox } from '../threads/outbox.ts'
import type { PipelineStage } from '../threads/part.ts'
import { encodeReadIndex, type PipelineMemory, sharedCounterIndex } from '../threads/pipeline-memory.ts'
import { MessageReceiver } from '../threads/records.ts'
import { RingReader, RingWriter } from '../threads/ring.ts'
import type { ThreadWaker } from '../threads/wake.ts'
import { CancelledProposalFlags } from '../threads/withdrawn-proposals.ts'
import type { PeerTransport } from '../transport/peers.ts'
import { LogWriter } from './log-writer.ts'
import { RaftDriver } from './raft-driver.ts'
import { recentEntriesMax } from './recent-entries.ts'
import { LogRecovery, type LogRecoveryOptions } from './recovery.ts'
import { defaultTiming, type ElectionTiming, timingInTicks } from './timing.ts'

export type ConsensusStageOptions = Pick<LogRecoveryOptions, 'founding'> & {
  readonly memory: PipelineMemory
  /** Identifies this process's proposals: an unsigned 32-bit number that differs from that of every earlier run. */
  readonly origin: number
  readonly wakes: { readonly apply: ThreadWaker; readonly log: ThreadWaker }
  readonly peers: PeerTransport
  /** Randomizes the election timeout. */
  readonly random: Random
  readonly monotonicMs: () => number
  readonly timing?: ElectionTiming | undefined
  /** At least this many applied entries, at most twice as many, stay in memory for slow followers. Default 5,000. */
  readonly recentMax?: number | undefined
  /** Lets a simulation observe Raft through a subclass. */
  readonly createRaft?: ((options: RaftOptions) => Raft) | undefined
}

export function createConsensusStage(
  options: ConsensusStageOptions,
): PipelineStage & { readonly pendingWrites: UnflushedLogWrites } {
  const { memory, origin, wakes, peers, founding, random, monotonicMs } = options
  const { timing = defaultTiming, recentMax = recentEntriesMax, createRaft = (state) => new Raft(state) } = options
  const control = new Int32Array(memory.control)
  const logRing = new RingWriter(memory.appends, wakes.log)
  const applyRing = new RingWriter(memory.committed, wakes.apply)
  const toLog = new RingOutbox<ConsensusToLogMessage>(logRing)
  const toApply = new RingOutbox<ConsensusToApplyMessage>(applyRing)
  const fromLog = new MessageReceiver<LogToConsensusMessage>(new RingReader(memory.recovered, wakes.log))
  const fromApply = new MessageReceiver<ApplyToConsensusMessage>(new RingReader(memory.proposals, wakes.apply))
  const log = new LogWriter(toLog, () => Atomics.load(control, sharedCounterIndex.durableCount))
  const recovery = new LogRecovery({ fromLog, toApply, log, founding, recentMax })
  const isStopped = (): boolean => Atomics.load(control, sharedCounterIndex.stop) === 1
  let driver: RaftDriver | undefined

  /** Raft needs the configuration, which the apply thread sends when it has applied the recovered entries. */
  const startRaft = (): boolean => {
    if (!fromApply.next()) return false
    const message = fromApply.message()
    fromApply.reader.release(fromApply.reader.position)
    if (message.type === 'commit-tail' || message.type === 'append-forced') {
      recovery.onRequest(message)
      return true
    }
    assert(message.type === 'membership', 'the apply thread answers `recovered` before it sends anything else')
    const { view } = message
    const recovered = recovery.finish()
    const start = recovered.start(view.configuration)
    const raft = createRaft({ id: recovered.self, random, ...timingInTicks(timing), ...start })
    const applied = start.snapshot ?? { index: 0, term: 0 }
    const withdrawn = new CancelledProposalFlags(memory.withdrawn)
    const failedBefore = (): number => Atomics.load(control, sharedCounterIndex.failedBefore)
    const shareReadIndex = (index: number | undefined): void =>
      void Atomics.store(control, sharedCounterIndex.soleReadIndex, encodeReadIndex(index))
    const links = { fromApply, toApply, log, peers, withdrawn, failedBefore, shareReadIndex }
    driver = new RaftDriver({ raft, applied, view, origin, timing, recentMax, monotonicMs, ...links })
    return true
  }

  return {
    step: () => {
      let worked = recovery.step()
      if (driver === undefined) worked = startRaft() || worked
      if (driver !== undefined) worked = driver.step() || worked
      worked = toLog.flush() || worked
      return toApply.flush() || worked
    },
    // Input that is blocked by a full outgoing ring buffer does not count as work until that buffer has space again.
    hasWork: () =>
      isStopped() ||
      logRing.hasRoomAgain() ||
      applyRing.hasRoomAgain() ||
      peers.hasMessage() ||
      recovery.hasWork ||
      ((driver?.isAccepting ?? true) && fromApply.reader.hasNext()) ||
      log.hasDurable,
    pendingWrites: { oldest: () => log.oldestPending?.number, isOldestDurable: () => log.hasDurable },
    sleepMs: () => driver?.sleepMs ?? Number.POSITIVE_INFINITY,
    mayBlock: () => driver?.isSoleLeader ?? true,
    get isOver() {
      return (recovery.isLogClosed && toApply.isEmpty) || isStopped()
    },
  }
}
