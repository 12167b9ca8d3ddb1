/** The groups whose instances `Spread=` and `MaxPer=` keep apart. */
import { fleetUnitTypes } from '@cluster/unit-file/internal'
import type { Unit } from '../model.ts'

const suffixes = new Set(fleetUnitTypes.map((type) => `.${type}`))

/** The unit's `group`, or else its template: `web@.service`, and `shard@` for `shard@3` and `shard@10.0.0.1`. Absent if it has neither. */
export const groupNameOf = ({ name, group }: Pick<Unit, 'name' | 'group'>): string | undefined => {
  const at = name.indexOf('@')
  if (group !== undefined || at < 0) return group
  const suffix = name.slice(Math.max(at, name.lastIndexOf('.')))
  return name.slice(0, at + 1) + (suffixes.has(suffix) ? suffix : '')
}
