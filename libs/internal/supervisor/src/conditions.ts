/** `Condition…=` and `Assert…=` about paths, checked on the disk when a unit starts. @see systemd.unit(5) */

import { existsSync, lstatSync, readdirSync, statSync } from 'node:fs'
import { tryOrUndefined } from '@cluster/prelude'
import type { UnitCondition } from '@cluster/unit-file/internal'
import { describeCondition } from '@cluster/unit-manager'
import { isExecutable } from './best-effort.ts'

/** The first condition that prevents the start, in unit file syntax; undefined if the unit may start. */
export function unmetCondition(conditions: readonly UnitCondition[]): string | undefined {
  const unmet = conditions.find((condition) => !condition.trigger && !holds(condition))
  if (unmet !== undefined) return describeCondition(unmet)
  const triggers = conditions.filter(({ trigger }) => trigger)
  const [first] = triggers
  return first === undefined || triggers.some(holds) ? undefined : describeCondition(first)
}

const holds = ({ name, negate, parameter }: UnitCondition): boolean =>
  (tryOrUndefined(() => pathChecks[name.replace(/^(?:Condition|Assert)/, '')]?.(parameter)) ?? false) !== negate

/** The tests for `Condition…=` and `Assert…=`. One that throws (missing or inaccessible path) counts as false. */
const pathChecks: Readonly<Record<string, (path: string) => boolean>> = {
  PathExists: existsSync,
  PathIsDirectory: (path) => statSync(path).isDirectory(),
  PathIsSymbolicLink: (path) => lstatSync(path).isSymbolicLink(),
  FileNotEmpty: (path) => statSync(path).isFile() && statSync(path).size > 0,
  FileIsExecutable: isExecutable,
  DirectoryNotEmpty: (path) => readdirSync(path).length > 0,
}
