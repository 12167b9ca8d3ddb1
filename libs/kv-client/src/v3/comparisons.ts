/** Builds the `Compare` messages of an etcd transaction. */
import type { Precondition, Revision } from '@cluster/kv'
import type { Compare } from './messages.ts'

const [equal, greater] = [0, 1]
const [creation, modification, content] = [1, 2, 3]

export const keyAbsentCompare = (key: string): Compare => ({ key, target: creation, result: equal, createRevision: 0 })
export const keyPresentCompare = (key: string): Compare => ({ ...keyAbsentCompare(key), result: greater })
/** Holds if the key's `mod_revision` equals `revision`. A missing key has revision 0. */
export function modRevisionCompare(key: string, revision: Revision): Compare {
  return { key, target: modification, result: equal, modRevision: revision }
}

/** Converts a `Precondition` to comparisons. */
export function preconditionToCompares(key: string, onlyIf: Precondition): readonly Compare[] {
  if (onlyIf.kind === 'value') return [{ key, target: content, result: equal, value: onlyIf.value }]
  if (onlyIf.kind === 'revision') return [keyPresentCompare(key), modRevisionCompare(key, onlyIf.revision)]
  return [{ absent: keyAbsentCompare, present: keyPresentCompare }[onlyIf.kind](key)]
}
