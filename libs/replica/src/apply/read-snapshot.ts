/** Restores a state machine from a snapshot, one part per turn of the event loop. */
import { decodeSnapshotMetadata, type SnapshotMetadata } from '../entry.ts'
import type { StateMachine } from '../state-machine.ts'
import type { LogPosition } from '../threads/messages.ts'
import type { Timers } from '../timers.ts'
import type { SnapshotFiles } from './snapshotter.ts'

export type ReadSnapshotOptions = {
  readonly snapshots: Pick<SnapshotFiles, 'read'>
  readonly machine: Pick<StateMachine<never, unknown>, 'restore'>
  readonly timers: Pick<Timers, 'nextTurn'>
}

/**
 * Restores the state machine from a snapshot file, and returns the snapshot's metadata.
 *
 * @throws ReplicaError `replica/unknown-snapshot`, and errors from the disk or from `restore`
 */
export async function readSnapshot(
  at: LogPosition,
  { snapshots, machine, timers }: ReadSnapshotOptions,
): Promise<SnapshotMetadata | undefined> {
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
  return head
}
