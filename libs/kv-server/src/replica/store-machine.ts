/**
 * The v2 tree and the v3 store as one state machine of a replica: how commands become bytes, and which of them need disk
 * space. A snapshot has the tree's parts, then those of v3, if it was ever written to.
 */
import {
  createMvccStore,
  createSnapshotRestorer,
  decodeCommand,
  decodeMvccCommand,
  encodeCommand,
  encodedMvccSizeMax,
  encodedSizeMax,
  encodeMvccCommand,
  growthBytesOf,
  isEncodedMvccCommand,
  isMvccCommand,
  isMvccSnapshotPart,
  type MvccStore,
  type SnapshotChunkIterator,
  type StoreOptions,
  snapshotVersion,
} from '@cluster/kv-store'
import type { Latin1Codec } from '@cluster/prelude'
import { portableLatin1Codec } from '@cluster/prelude'
import type { CommandIndexAndTime } from '@cluster/replica'
import type { StateMachine, ZeroCopyCommandCodec } from '@cluster/replica/internal'
import { withoutTokenKey } from '../auth/v3-state.ts'
import { clockOffsetPath, readClockOffsetMs } from './clock-offset.ts'
import { createStoreLeases, type StoreLeases } from './leases.ts'
import type { LoggedCommand, LoggedOutcome, Stores } from './stores.ts'

export type StoreStateMachine = StateMachine<LoggedCommand, LoggedOutcome> & {
  /** The correction from the last clock reset. It is cached, because every response needs it for expiration times. */
  readonly clockOffsetMs: () => number
  readonly takeLeases: StoreLeases['take']
}

export type StoreStateMachineOptions = {
  /** The options with which the tree was created. */
  readonly storeOptions: StoreOptions
  /** Called when a compaction has left memory to reclaim. */
  readonly onCompacted: () => void
}

export function createStoreStateMachine(
  stores: Stores,
  { storeOptions, onCompacted }: StoreStateMachineOptions,
): StoreStateMachine {
  const { store, mvcc } = stores
  const leases = createStoreLeases(stores)
  let clockOffsetMs = 0
  return {
    apply: (command, at) => {
      const outcome = applyCommand(stores, command, at)
      if (command.kind === 'set' && command.path === clockOffsetPath) clockOffsetMs = readClockOffsetMs(store)
      else if (outcome.kind === 'compact') onCompacted()
      leases.noteApplied(command, outcome)
      return outcome
    },
    snapshot: () => snapshotParts(stores),
    content: { version: snapshotVersion, parts: () => joinParts(() => store.content(), mvcc) },
    restore: async (parts) => {
      const restorer = createStoresRestorer(mvcc, storeOptions)
      for await (const part of parts) restorer.add(part)
      store.skipTo(restorer.finish().store)
      clockOffsetMs = readClockOffsetMs(store)
      leases.noteRestored()
    },
    takesRoom,
    deadlines: { nextMs: () => store.nextDeadlineMs, commandAt: (timeMs) => ({ kind: 'sync', timeMs }) },
    clockOffsetMs: () => clockOffsetMs,
    takeLeases: leases.take,
  }
}

/** Applies a log entry's command to the store that it is for. */
export function applyCommand({ store, mvcc }: Stores, command: LoggedCommand, at: CommandIndexAndTime): LoggedOutcome {
  return isMvccCommand(command) ? mvcc.apply(command, at) : store.apply(command, at)
}

/** The state as of the first read. A part's buffer may be reused for the next part. */
export const snapshotParts = ({ store, mvcc }: Stores): Iterable<Uint8Array> => joinParts(() => store.snapshot(), mvcc)

/** Like `snapshotParts`, for a copy that is not a member's own: a backup, or the first state of a restored store. */
export const backupParts = ({ store, mvcc }: Stores): Iterable<Uint8Array> =>
  joinParts(() => store.snapshot(withoutTokenKey), mvcc)

function* joinParts(openTree: () => SnapshotChunkIterator, mvcc: MvccStore): Iterable<Uint8Array> {
  const [treeParts, mvccParts] = [openTree(), mvcc.snapshot()]
  try {
    // Read at once, so that both show the same entry.
    const first = mvccParts.next()
    for (let part = treeParts.next(); part !== undefined; part = treeParts.next()) yield part
    for (let part = first; part.done !== true; part = mvccParts.next()) yield part.value
  } finally {
    treeParts.close()
    mvccParts.return()
  }
}

/** Reads what `snapshotParts` gave. `finish` makes a new tree, and replaces the state of `mvcc`. @throws KvStoreError */
export function createStoresRestorer(
  mvcc: MvccStore = createMvccStore(),
  options: StoreOptions = {},
): { readonly add: (part: Uint8Array) => void; readonly finish: () => Stores } {
  const [tree, versions] = [createSnapshotRestorer(options), mvcc.restore()]
  return {
    add: (part) => (isMvccSnapshotPart(part) ? versions : tree).add(part),
    finish: () => {
      const store = tree.finish()
      versions.finish()
      return { store, mvcc }
    },
  }
}

/** @param codec converts keys and values to bytes; the default is portable, and slower than `Buffer` */
export const createCommandCodec = (codec: Latin1Codec = portableLatin1Codec): ZeroCopyCommandCodec<LoggedCommand> => ({
  encodedSizeMax: encodedSizeMaxOf,
  encode: (command, bytes, offset) =>
    isMvccCommand(command)
      ? encodeMvccCommand(command, bytes, offset, codec)
      : encodeCommand(command, bytes, offset, codec),
  decode: (bytes) => (isEncodedMvccCommand(bytes) ? decodeMvccCommand(bytes, codec) : decodeCommand(bytes, codec)),
  heldBytesOf,
})

const encodedSizeMaxOf = (command: LoggedCommand): number =>
  isMvccCommand(command) ? encodedMvccSizeMax(command) : encodedSizeMax(command)

/**
 * Estimates the memory that a pending command holds, including its path and comparison value. Returns 0 for a malformed
 * command, which is rejected later during encoding.
 */
function heldBytesOf(command: LoggedCommand): number {
  try {
    return encodedSizeMaxOf(command) || 0
  } catch {
    return 0
  }
}

/**
 * Whether a command is refused while the disk is full. Deletes, reads, expiry and writes to the member records (`/0/`)
 * stay allowed, so that a member can still start and an operator can free space.
 */
function takesRoom(command: LoggedCommand): boolean {
  if (isMvccCommand(command)) return growthBytesOf(command) > 0
  switch (command.kind) {
    case 'delete':
    case 'compare-and-delete':
    case 'get':
    case 'sync':
      return false
    case 'set':
    case 'create':
    case 'create-in-order':
    case 'update':
    case 'compare-and-swap':
      return !command.path.startsWith('/0/')
    default:
      return command satisfies never
  }
}
