/**
 * Which units does systemd start together with a unit, according to its text? And did it refuse to start a socket,
 * timer or path because of the unit behind it? Pure.
 */
import { expandFleetSpecifiers, triggeredBy, type UnitOption } from '@cluster/unit-file'
import type { UnitRuntime } from '@cluster/unit-manager'

const typeOf = (name: string): string => name.slice(name.lastIndexOf('.') + 1)

/** Types whose units start others later on; these go first, as `systemctl start` of all at once has it. */
const triggerTypes: ReadonlySet<string> = new Set(['socket', 'timer', 'path', 'automount'])

/** Whether the unit is there to start another one. */
export const isTrigger = (name: string): boolean => triggerTypes.has(typeOf(name))

/**
 * Whether systemd refused to start a trigger within the job: what it is to start is not loaded yet, or runs already. That
 * is no failure of the unit, and is mended by what else is done on the machine.
 */
export const wasRefused = (name: string, { activeState, job }: Pick<UnitRuntime, 'activeState' | 'job'>): boolean =>
  isTrigger(name) && activeState === 'inactive' && job !== undefined && job.kind !== 'stop' && job.result === 'failed'

const pullingKeys: ReadonlySet<string> = new Set(['Requires', 'BindsTo', 'Wants', 'Upholds'])

/** The units that a start of this one starts, now or when it triggers. */
export function pulledInUnits(name: string, options: readonly UnitOption[]): readonly string[] {
  const named = unitsIn(name, options, 'Unit', pullingKeys)
  const triggered = triggeredBy(name, options)
  return triggered === undefined ? named : [...named, triggered]
}

const needingKeys: ReadonlySet<string> = new Set(['Requires', 'Requisite', 'BindsTo', 'PartOf'])

/** The units without which this one is stopped, or fails when it triggers. */
export function requiredUnits(name: string, options: readonly UnitOption[]): readonly string[] {
  const triggered = triggeredBy(name, options)
  return [...unitsIn(name, options, 'Unit', needingKeys), ...(triggered === undefined ? [] : [triggered])]
}

const installKeys: ReadonlySet<string> = new Set(['WantedBy', 'RequiredBy', 'UpheldBy'])

/** The units that start this one along since it was enabled when it was loaded. */
export const installTargetsOf = (name: string, options: readonly UnitOption[]): readonly string[] =>
  unitsIn(name, options, 'Install', installKeys)

const unitsIn = (
  name: string,
  options: readonly UnitOption[],
  section: string,
  keys: ReadonlySet<string>,
): readonly string[] =>
  options
    .filter((option) => option.section === section && keys.has(option.name))
    .flatMap(({ value }) => expandFleetSpecifiers(name, value).split(/\s+/))
    .filter((other) => other !== '')
