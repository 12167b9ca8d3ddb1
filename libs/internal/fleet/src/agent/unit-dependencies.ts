/** Reads dependencies and triggers from unit files, so the agent can predict what a start or stop affects. Pure. */

import { listedUnits, triggeredUnitName, type UnitOption } from '@cluster/unit-file/internal'
import type { UnitRuntimeState } from '@cluster/unit-manager'

const typeOf = (name: string): string => name.slice(name.lastIndexOf('.') + 1)

/** Unit types that activate another unit. They are started first, as `systemctl start` with several units does. */
const triggerTypes: ReadonlySet<string> = new Set(['socket', 'timer', 'path', 'automount'])

/** Whether the unit is a socket, timer, path or automount. */
export const isTriggerUnit = (name: string): boolean => triggerTypes.has(typeOf(name))

/**
 * Whether systemd refused to start a socket, timer or path because its service is not loaded or already runs. This is
 * temporary: the agent's other steps resolve it.
 */
export const wasTriggerStartRefused = (
  name: string,
  { activeState, job }: Pick<UnitRuntimeState, 'activeState' | 'job'>,
): boolean =>
  isTriggerUnit(name) &&
  activeState === 'inactive' &&
  job !== undefined &&
  job.kind !== 'stop' &&
  job.result === 'failed'

/** The units that this unit pulls in when it starts (`Requires=`, `Wants=`, …) or activates later. */
export const pulledInUnits = (name: string, options: readonly UnitOption[]): readonly string[] =>
  withTriggered(name, options, ['Requires', 'BindsTo', 'Wants', 'Upholds'])

const stopPropagatingKeys = ['Requires', 'Requisite', 'BindsTo', 'PartOf']

/** The units whose stop also stops this unit. */
export const stopPropagatingUnits = (name: string, options: readonly UnitOption[]): readonly string[] =>
  listedUnits(name, options, 'Unit', stopPropagatingKeys)

/** The units that this unit needs: those in `Requires=`, `Requisite=`, `BindsTo=`, `PartOf=`, and any it activates. */
export const requiredUnits = (name: string, options: readonly UnitOption[]): readonly string[] =>
  withTriggered(name, options, stopPropagatingKeys)

/** The units that pull this one in through its `[Install]` section, which the agent enables at load. */
export const installWantedBy = (name: string, options: readonly UnitOption[]): readonly string[] =>
  listedUnits(name, options, 'Install', ['WantedBy', 'RequiredBy', 'UpheldBy'])

const withTriggered = (name: string, options: readonly UnitOption[], keys: readonly string[]): readonly string[] =>
  listedUnits(name, options, 'Unit', keys).concat(triggeredUnitName(name, options) ?? [])
