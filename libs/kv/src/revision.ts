import { assert } from '@cluster/prelude'
import type { Revision } from './kv.ts'

/** Whether a value is a non-negative safe integer. */
export const isRevision = (value: unknown): value is Revision => Number.isSafeInteger(value) && Number(value) >= 0

/** Asserts that a number is a revision. An invalid number is a bug: validate a store's response first. */
export function toRevision(value: number): Revision {
  assert(isRevision(value), `a revision is a whole number from 0 to 2^53 - 1, found ${value}`)
  return value
}
