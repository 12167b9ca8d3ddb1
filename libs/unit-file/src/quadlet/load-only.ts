/** Decides which units of a directory are only loaded: a file in the directory is not a request to run it. */

import { describeUnit } from '../fleet/describe-unit.ts'
import { triggeredUnitName } from '../fleet/triggered-unit.ts'
import { templateOf } from '../names/unit-name.ts'
import { parseBoolean } from '../values/scalars.ts'
import { type FolderUnit, isResourceUnit, unitsNamedBy, valuesOfKey } from './folder-unit.ts'
import { isQuadletFile } from './translate.ts'

/** `triggered`: a timer, socket, path, `OnFailure=` or `OnSuccess=` starts it. `manual`: nothing asks for it. */
export type LoadOnlyReason = 'triggered' | 'manual'

/**
 * The units that must not be launched, unless a launched unit needs them. A job is manual if it has no `[Install]`, but
 * only in a directory with Quadlet files or other `[Install]` sections: units that are written for fleet have none.
 *
 * @param asked a unit that the user has named, and that is launched in any case
 */
export function findLoadOnlyUnits(units: readonly FolderUnit[], asked?: string): ReadonlyMap<string, LoadOnlyReason> {
  const names = new Set(units.map(({ name }) => name))
  const known = (name: string): string => (names.has(name) ? name : (templateOf(name) ?? name))
  const triggered = new Set(units.flatMap((unit) => triggeredUnitName(unit.name, unit.options) ?? []).map(known))
  const handlers = new Set(units.flatMap((unit) => unitsNamedBy(unit, /^On(?:Failure|Success)$/)).map(known))
  const usesInstall = units.some((unit) => isQuadletFile(unit.path ?? '') || isInstalled(unit))
  const loadOnly = new Map<string, LoadOnlyReason>()
  for (const unit of units) {
    const isTriggered = triggered.has(unit.name) || triggered.has(templateOf(unit.name) ?? '')
    if (isTriggered || (handlers.has(unit.name) && !isInstalled(unit))) loadOnly.set(unit.name, 'triggered')
    else if (usesInstall && isStartedByHand(unit) && !isInstalled(unit)) loadOnly.set(unit.name, 'manual')
  }
  if (asked !== undefined) loadOnly.delete(asked)
  // `launched` grows during the loop.
  const launched = units.filter(({ name }) => !loadOnly.has(name))
  for (const unit of launched) {
    for (const name of unitsNamedBy(unit, /^(?:Requires|Requisite|BindsTo|Wants|Upholds)$/).map(known)) {
      if (name !== triggeredUnitName(unit.name, unit.options)) launch(name)
    }
    for (const name of unitsNamedBy(unit, /^StartAfter$/).map(known)) launch(name)
  }
  return loadOnly

  function launch(name: string): void {
    if (loadOnly.delete(name)) launched.push(...units.filter((unit) => unit.name === name))
  }
}

const isInstalled = ({ options }: FolderUnit): boolean =>
  ['WantedBy', 'RequiredBy', 'UpheldBy'].some((key) => valuesOfKey(options, 'Install', key).length > 0)

/** Whether the unit is a job, or a container that its pod does not start. */
function isStartedByHand(unit: FolderUnit): boolean {
  const flag = (section: string, key: string) => parseBoolean(valuesOfKey(unit.options, section, key).at(-1) ?? '')
  const isJob = describeUnit(unit).endsAfterRun && !isResourceUnit(unit)
  return isJob || flag('X-Container', 'StartWithPod') === false
}
