import type { KvEntry, Precondition } from '@cluster/kv'

/** Whether `precondition` holds for the key's current entry, `found`. An absent precondition always holds. */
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
