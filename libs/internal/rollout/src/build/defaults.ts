/** The defaults of `apply`. They are written into the stored text, so that a unit has one reading. */

import {
  fileSetsDirectory,
  findImpliedNeeds,
  findLocalData,
  hasFleetKey,
  readAtMostOne,
  readFleetSettings,
  readRequirements,
} from '@cluster/unit-file/internal'
import { type Draft, withLines } from './draft.ts'
import type { PlacedDraft } from './placement.ts'

const instanceFile = new RegExp(`${fileSetsDirectory}/[^\\s:,]*%[inN]`)

/** Adds the settings for updates and recovery that the unit does not have itself. */
export function withUpdateDefaults(draft: PlacedDraft, replicas: number | undefined): Draft {
  const { name, options, keepsData, isAnchored } = draft
  const { global } = readRequirements(name, options)
  const { ports, sticky, recover } = readFleetSettings(name, options)
  // A spare would wait for an instance of another template that nothing creates.
  const needsInstance = options.some(
    ({ name, value }) =>
      /^(?:(?:X-Condition)?MachineOf|Requires|Requisite|BindsTo)$/.test(name) && /@%[iI]/.test(value),
  )
  // It would also lack its file, such as `%i.env`.
  const needsFile = options.some(({ value }) => instanceFile.test(value))
  const isSingular = keepsData || sticky === true || readAtMostOne(name, options) !== undefined
  const canHaveSpare =
    replicas !== undefined && ports.length > 0 && !(global || isSingular || needsInstance || needsFile)
  // A global unit is never sticky, but has its data on each of its machines.
  const hasData = keepsData || (global && sticky !== false && findLocalData(options).length > 0)
  const defaults = {
    MaxUnavailable: '1',
    MaxSurge: canHaveSpare ? '1' : undefined,
    AutoRollback: keepsData ? 'no' : 'yes',
    Recover: hasData ? 'on-failure' : isAnchored || global ? 'restart' : 'move',
    Spread: global ? undefined : 'machine',
  }
  const isSpared = hasData && recover !== 'restart' && hasDefaultStartTimeout(draft)
  return withMissingKeys(isSpared ? withLines(draft, 'Service', ['TimeoutStartSec=infinity']) : draft, defaults)
}

/** Whether systemd waits for the program to become ready, and would kill it for a slow start that the file does not limit. */
function hasDefaultStartTimeout({ options }: Draft): boolean {
  const setting = (key: string) => options.findLast(({ section, name }) => section === 'Service' && name === key)?.value
  // With `--sdnotify=conmon`, a container is ready for systemd as soon as it exists.
  const reportsReadiness =
    /^(?:notify|notify-reload|forking|dbus)$/.test(setting('Type') ?? '') &&
    !setting('ExecStart')?.includes('--sdnotify=conmon')
  const isAwaited = reportsReadiness || (Boolean(setting('ExecStartPost')) && setting('Type') !== 'oneshot')
  return isAwaited && (setting('TimeoutStartSec') ?? setting('TimeoutSec')) === undefined
}

/** Adds the `Memory=` and `CPU=` that the unit's limits imply, unless it has them. Neither restarts a process. */
export const withNeedDefaults = (draft: PlacedDraft) => withMissingKeys(draft, findImpliedNeeds(draft.options))

function withMissingKeys(draft: PlacedDraft, defaults: Readonly<Record<string, string | undefined>>): PlacedDraft {
  const missing = Object.entries(defaults).filter(([key, value]) => value !== undefined && !hasFleetKey(draft, key))
  const lines = missing.map(([key, value]) => `${key}=${value}`)
  return withLines(draft, 'X-Fleet', lines)
}
