import type { KvEntry, Precondition } from '@cluster/kv'

/** Whether a write under `precondition` may happen where `found` stands; no precondition always holds. */
export function preconditionHolds(precondition: Precondition | undefined, found: KvEntry | undefined): boolean {
  switch (precondition?.kind) {
    case undefined:
      return true
    case 'absent':
      return found === undefined
    case 'present':
      return found !== undefined
    case 'value':
      return found?.value === precondition.value
    case 'revision':
      return found?.revision === precondition.revision
    default:
      return precondition satisfies never
  }
}
