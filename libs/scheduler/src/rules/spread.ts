/** The groups whose instances `Spread=` and `MaxPer=` keep apart. */
import type { Unit } from '../model.ts'

/** The unit's `group`, or else its template: `web@.service`, and `shard@` for `shard@3`. Absent if it has neither. */
export const groupNameOf = ({ name, group }: Pick<Unit, 'name' | 'group'>): string | undefined => {
  const at = name.indexOf('@')
  if (group !== undefined || at < 0) return group
  const dot = name.lastIndexOf('.')
  return name.slice(0, at + 1) + (dot > at ? name.slice(dot) : '')
}
