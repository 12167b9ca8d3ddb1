/** The store as the state machine of a replica: how commands become bytes, and which of them need disk space. */
import {
  type Command,
  createRestore,
  decodeCommand,
  encodeCommand,
  encodedSizeMax,
  type Outcome,
  type SnapshotParts,
  type Store,
  type StoreOptions,
  snapshotVersion,
} from '@cluster/kv-store/v2'
import { type Latin1Codec, pureLatin1 } from '@cluster/prelude'
import type { InPlaceCodec, StateMachine } from '@cluster/replica/parts'

/** @param options those that `store` was made with */
export const createStoreMachine = (store: Store, options: StoreOptions): StateMachine<Command, Outcome> => ({
  apply: (command, at) => store.apply(command, at),
  snapshot: () => eachPart(() => store.snapshot()),
  content: { version: snapshotVersion, parts: () => eachPart(() => store.content()) },
  restore: async (parts) => {
    const restore = createRestore(options)
    for await (const part of parts) restore.add(part)
    store.skipTo(restore.finish())
  },
  takesRoom,
  deadlines: { nextMs: () => store.nextDeadlineMs, commandAt: (timeMs) => ({ kind: 'sync', timeMs }) },
})

function* eachPart(open: () => SnapshotParts): Iterable<Uint8Array> {
  const parts = open()
  try {
    for (let part = parts.next(); part !== undefined; part = parts.next()) yield part
  } finally {
    parts.close()
  }
}

/** @param codec for the texts in commands; default: plain JavaScript */
export const createCommandCodec = (codec: Latin1Codec = pureLatin1): InPlaceCodec<Command> => ({
  encodedSizeMax,
  encode: (command, bytes, offset) => encodeCommand(command, bytes, offset, codec),
  decode: (bytes) => decodeCommand(bytes, codec),
  heldBytesOf,
})

/** All its texts: path and value to compare with may be long, too. 0 for what is no text: it is refused when it is encoded. */
function heldBytesOf(command: Command): number {
  try {
    return encodedSizeMax(command) || 0
  } catch {
    return 0
  }
}

/**
 * Let through are what makes room, what takes next to none, and what members say of themselves, or a store on a full disk
 * could not be started to delete anything from it.
 */
function takesRoom(command: Command): boolean {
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
