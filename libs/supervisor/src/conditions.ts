/** `Condition…=` and `Assert…=` about paths, checked on the disk when a unit starts. @see systemd.unit(5) */

import { accessSync, constants, lstatSync, readdirSync, statSync } from 'node:fs'
import type { UnitCondition } from '@cluster/unit-file'
import { describeCondition } from '@cluster/unit-manager'

/** The first condition that prevents the start, in unit file syntax; undefined if the unit may start. */
export function unmetCondition(conditions: readonly UnitCondition[]): string | undefined {
  const unmet = conditions.find((condition) => !condition.trigger && !holds(condition))
  if (unmet !== undefined) return describeCondition(unmet)
  const triggers = conditions.filter(({ trigger }) => trigger)
  const [first] = triggers
  return first === undefined || triggers.some(holds) ? undefined : describeCondition(first)
}

const holds = ({ name, negate, parameter }: UnitCondition): boolean =>
  check(name.replace(/^(?:Condition|Assert)/, ''), parameter) !== negate

function check(kind: string, path: string): boolean {
  try {
    switch (kind) {
      case 'PathExists':
        accessSync(path)
        return true
      case 'PathIsDirectory':
        return statSync(path).isDirectory()
      case 'PathIsSymbolicLink':
        return lstatSync(path).isSymbolicLink()
      case 'FileNotEmpty': {
        const stats = statSync(path)
        return stats.isFile() && stats.size > 0
      }
      case 'FileIsExecutable':
        accessSync(path, constants.X_OK)
        return statSync(path).isFile()
      case 'DirectoryNotEmpty':
        return readdirSync(path).length > 0
      default:
        return false
    }
  } catch {
    return false
  }
}
