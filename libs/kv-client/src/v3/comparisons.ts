/** Builds the `Compare` messages of an etcd transaction. */

import type { CompareInit } from '@cluster/etcd-api'
import type { Precondition, Revision } from '@cluster/kv'
import { encodeUtf8 } from './utf8.ts'

export function keyAbsentCompare(key: string): CompareInit {
  return { key: encodeUtf8(key), target: 'CREATE', result: 'EQUAL', createRevision: 0 }
}

export const keyPresentCompare = (key: string): CompareInit => ({ ...keyAbsentCompare(key), result: 'GREATER' })

/** Holds if the key's `mod_revision` equals `revision`. A missing key has revision 0. */
export function modRevisionCompare(key: string, revision: Revision): CompareInit {
  return { key: encodeUtf8(key), target: 'MOD', result: 'EQUAL', modRevision: revision }
}

/** Converts a `Precondition` to comparisons. */
export function preconditionToCompares(key: string, onlyIf: Precondition): readonly CompareInit[] {
  if (onlyIf.kind === 'value')
    return [{ key: encodeUtf8(key), target: 'VALUE', result: 'EQUAL', value: encodeUtf8(onlyIf.value) }]
  if (onlyIf.kind === 'revision') return [keyPresentCompare(key), modRevisionCompare(key, onlyIf.revision)]
  return [{ absent: keyAbsentCompare, present: keyPresentCompare }[onlyIf.kind](key)]
}
