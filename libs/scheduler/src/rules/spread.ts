/** The groups whose members `Spread=` keeps apart. */
import { parseFleetName } from '@cluster/unit-file'
import type { Unit } from '../model.ts'

/** The unit's `group`, or else its template: `web@.service`, and `shard@` for `shard@3`. Absent if it has neither. */
export const groupNameOf = ({ name, group }: Pick<Unit, 'name' | 'group'>): string | undefined => {
  const at = name.indexOf('@')
  return group ?? (at < 0 ? undefined : parseFleetName(name)?.template || name.slice(0, at + 1))
}
