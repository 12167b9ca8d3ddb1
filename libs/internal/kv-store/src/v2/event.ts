/** Nodes and change events as immutable values. */
import type { ByteString } from '@cluster/prelude'
import type { DeadlineMs, StorePath } from './command.ts'

/** A file or directory at one moment. */
export type StoreNode = {
  /** Undefined for a directory. */
  readonly value: ByteString | undefined
  /**
   * True if the value is known to need no JSON escaping: printable ASCII without `"`, `\`, `<`, `>` and `&`. False if
   * it needs escaping or was not checked.
   */
  readonly isPlain: boolean
  readonly createdIndex: number
  readonly modifiedIndex: number
  readonly deadlineMs: DeadlineMs
}

/** The `action` field of an etcd v2 response. */
export type StoreAction = 'set' | 'create' | 'update' | 'compareAndSwap' | 'delete' | 'compareAndDelete' | 'expire'

/** A change of one node. It is the response to the writer, and is also sent to watchers and kept in the history. */
export type StoreEvent = {
  readonly action: StoreAction
  /** The store index after this change. Every index has exactly one event. */
  readonly index: number
  readonly path: StorePath
  /** The node after the change; undefined if it was removed, together with its descendants. */
  readonly node: StoreNode | undefined
  /** The node before the change; undefined if it did not exist. */
  readonly previous: StoreNode | undefined
  /** The time of the change. The remaining TTL in a response is computed from it. */
  readonly timeMs: number
  /** Only the deadline changed, so watchers are not notified. */
  readonly isRefresh: boolean
}

/** Whether a directory was deleted or has expired. */
export const isDirectoryRemoval = ({ node, previous }: StoreEvent): boolean =>
  node === undefined && previous?.value === undefined

/** An estimate of an event's size in memory, for enforcing limits. */
export const eventSizeBytes = ({ path, node, previous }: StoreEvent): number =>
  path.length + (node?.value?.length ?? 0) + (previous?.value?.length ?? 0)
