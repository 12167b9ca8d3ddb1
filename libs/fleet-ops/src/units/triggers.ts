/** Finds the sockets, timers, paths and automounts that activate a unit. */
import { triggeredBy } from '@cluster/unit-file'
import type { ListedUnit } from '../cluster/cluster-snapshot.ts'

/** Names of the launched units that can start a unit. */
export const triggersOf = (unit: string, units: readonly ListedUnit[]): readonly string[] =>
  units.flatMap(({ name, options, targetState }) =>
    targetState === 'launched' && triggeredBy(name, options) === unit ? [name] : [],
  )
