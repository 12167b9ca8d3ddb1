/** The apply thread's work with snapshots: restores them, writes them periodically, and exchanges them with other members. */
import { assert } from '@cluster/prelude'
import type { SnapshotMetadata } from '../entry.ts'
import type { StateMachine } from '../state-machine.ts'
import type { LogPosition } from '../threads/messages.ts'
import type { ConsensusThreadSender } from './consensus-link.ts'
import { readSnapshot } from './read-snapshot.ts'
import { SnapshotExchange } from './snapshot-exchange.ts'
import { createSnapshotter, type Snapshotter, type SnapshotterOptions } from './snapshotter.ts'

export type SnapshotManagerOptions = Omit<SnapshotterOptions, 'machine' | 'release'> & {
  readonly machine: Pick<StateMachine<never, unknown>, 'snapshot' | 'restore'>
  readonly link: Pick<ConsensusThreadSender, 'send' | 'trySend'>
  readonly appliedIndex: () => number
  /** A snapshot for another member must contain at least this entry. */
  readonly minimumIndex: () => number
  /** Whether the replica has failed or is closed. */
  readonly hasEnded: () => boolean
}

const pollMs = 10

export class SnapshotManager {
  readonly exchange: SnapshotExchange
  readonly #options: SnapshotManagerOptions
  #snapshotter: Snapshotter | undefined

  constructor(options: SnapshotManagerOptions) {
    const { snapshots, log, link, minimumIndex } = options
    this.#options = options
    this.exchange = new SnapshotExchange({
      snapshots,
      log,
      snapshotWith: (index) => this.#snapshotWith(Math.max(index, minimumIndex())),
      sendPart: (part) => link.send({ ...part, type: 'snapshot-part' }),
      askFor: ({ number }) => link.send({ type: 'snapshot-request', number }),
      stored: (snapshot) => link.send({ type: 'snapshot-stored', snapshot }),
    })
  }

  /** Replaces the state machine's state. No snapshot is written until `resumeAfter` is called. */
  async restore(at: LogPosition): Promise<SnapshotMetadata | undefined> {
    const { clock, log } = this.#options
    void this.#snapshotter?.close()
    const startMs = clock.monotonicMs()
    const head = await readSnapshot(at, this.#options)
    log.info('snapshot restored', { index: at.index, seconds: (clock.monotonicMs() - startMs) / 1000 })
    return head
  }

  /** Starts periodic snapshots. `newest` has index 0 if there is no snapshot yet. */
  resumeAfter(newest: LogPosition): void {
    this.#snapshotter = createSnapshotter(newest, {
      ...this.#options,
      release: (snapshot, keepAfterIndex) => this.#options.link.trySend({ type: 'release', snapshot, keepAfterIndex }),
    })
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
    // The consensus thread is ahead of the apply thread, especially just after an election.
    while (appliedIndex() < index && !hasEnded()) await new Promise<void>((resolve) => timers.after(pollMs, resolve))
    if (snapshotter.newest.index < index) await snapshotter.take()
    if (snapshotter.newest.index < index) throw new Error(`no snapshot with entry ${index} could be written`)
    return snapshotter.newest
  }
}
