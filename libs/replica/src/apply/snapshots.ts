/** The apply thread's work with snapshots: restores them, writes them periodically, and exchanges them with other members. */
import { assert } from '@cluster/prelude'
import { decodeSnapshotMetadata, type SnapshotMetadata } from '../entry.ts'
import { failedSnapshotProblem, type ProblemsByTopic } from '../problems.ts'
import type { LogPosition } from '../threads/messages.ts'
import type { ApplyThreadDeps } from './context.ts'
import { SnapshotExchange } from './snapshot-exchange.ts'
import { createSnapshotter, type Snapshotter, type SnapshotterOptions } from './snapshotter.ts'

const pollMs = 10

export class SnapshotManager {
  readonly exchange: SnapshotExchange
  readonly #options: SnapshotterOptions
  #snapshotter: Snapshotter | undefined

  constructor(options: SnapshotterOptions) {
    const { snapshots, log, link, membership } = options
    this.#options = options
    this.exchange = new SnapshotExchange({
      snapshots,
      log,
      snapshotWith: (index) => this.#snapshotWith(Math.max(index, membership.lastAdditionIndex)),
      sendPart: (part) => link.send({ ...part, type: 'snapshot-part' }),
      askFor: ({ number }) => link.send({ type: 'snapshot-request', number }),
      stored: (snapshot) => link.send({ type: 'snapshot-stored', snapshot }),
    })
  }

  get problems(): ProblemsByTopic {
    const failure = this.#snapshotter?.failure
    return failure === undefined ? {} : failedSnapshotProblem(failure)
  }

  /** Replaces the state machine's state. No snapshot is written until `resumeAfter` is called. */
  async restore(at: LogPosition): Promise<SnapshotMetadata> {
    const { clock, log } = this.#options
    void this.#snapshotter?.close()
    const startMs = clock.monotonicMs()
    const head = await readSnapshot(at, this.#options)
    log.info('snapshot restored', { index: at.index, seconds: (clock.monotonicMs() - startMs) / 1000 })
    return head
  }

  /** Starts periodic snapshots, counting from the latest stored one, `newest` (index 0 if there is none). */
  resumeAfter(newest: LogPosition): void {
    this.#snapshotter = createSnapshotter(newest, this.#options)
  }

  /** Starts a snapshot if one is due. Call it only between entries. */
  noteApplied(at: LogPosition, logBytes: number): void {
    this.#snapshotter?.applied(at, logBytes)
  }

  async take(): Promise<void> {
    await this.#snapshotter?.take()
  }

  /** Aborts the snapshot that is being written. */
  async stopWriting(): Promise<void> {
    await this.#snapshotter?.close()
  }

  async close(): Promise<void> {
    // Abort the snapshot write first, because a transfer to a follower may be waiting for it.
    await this.stopWriting()
    await this.exchange.close()
  }

  async #snapshotWith(index: number): Promise<LogPosition> {
    const { appliedIndex, hasEnded, timers } = this.#options
    const snapshotter = this.#snapshotter
    assert(snapshotter !== undefined, 'a leader has read its own snapshot')
    // Wait until the entry is applied: the apply thread lags the consensus thread, especially after an election.
    while (appliedIndex() < index && !hasEnded()) await new Promise<void>((resolve) => timers.after(pollMs, resolve))
    if (snapshotter.newest.index < index) await snapshotter.take()
    if (snapshotter.newest.index < index) throw new Error(`no snapshot with entry ${index} could be written`)
    return snapshotter.newest
  }
}

/**
 * Restores the state machine from a snapshot file, one part per turn of the event loop. Returns the snapshot's metadata.
 *
 * @throws ReplicaError `replica/unknown-snapshot`, and errors from the disk or from `restore`
 */
async function readSnapshot(at: LogPosition, { snapshots, machine, timers }: ApplyThreadDeps) {
  let head: SnapshotMetadata | undefined
  async function* partsBehindHead(): AsyncIterable<Uint8Array> {
    for await (const part of snapshots.read(at, { verify: 'along' })) {
      if (head === undefined) {
        head = decodeSnapshotMetadata(part)
        continue
      }
      yield part
      await new Promise<void>((resolve) => timers.nextTurn(resolve))
    }
  }
  await machine.restore(partsBehindHead())
  assert(head !== undefined, 'a state machine reads the snapshot that it restores')
  return head
}
