/** What the planner reads from unit files. Each result is cached, because all instances of a group share one text. */
import { getOrCreate } from '@cluster/prelude'
import { readPlacementSettings } from '@cluster/scheduler/internal'
import {
  classifyUnitChange,
  describeUnit,
  type FleetRequirements,
  type FleetSettings,
  hashOptions,
  readFleetSettings,
  readOptionsOrEmpty,
  readRequirements,
  renderOptions,
  runsToCompletion,
  type UnitOption,
  type UnitTextChange,
} from '@cluster/unit-file/internal'
import type { UnitText } from './observation.ts'

type Options = readonly UnitOption[]

const changes = new WeakMap<Options, WeakMap<Options, UnitTextChange>>()
const rooms = new WeakMap<Options, string>()
const requirements = new WeakMap<Options, Map<string, FleetRequirements>>()

/** Parses a unit file into its stored form. */
export function parseUnitText(source: string): UnitText {
  const options = readOptionsOrEmpty(source)
  return { hash: hashOptions(options), text: renderOptions(options), options }
}

/** The settings of a text. Specifiers are not expanded, so this is not for settings that name units. */
export const settingsOf = ({ options }: Pick<UnitText, 'options'>): FleetSettings => readFleetSettings('', options)

/** Whether a unit has data that an earlier version must not get unasked. `AutoRollback=yes` gives that consent. */
export const guardsData = (text: Pick<UnitText, 'options'>): boolean =>
  describeUnit(text).data.policy.guardsDowngrade && !settingsOf(text).autoRollback

/**
 * Whether `ReadyTimeoutSec=` spares a living process. `Recover=` answers that for any unit, unless it is `no`. Then the
 * unit's data does, but a user who allows a rollback wants the deadline.
 */
export function mayStartSlowly(text: UnitText): boolean {
  const { recover } = settingsOf(text)
  if (recover !== 'no') return recover === 'on-failure'
  return describeUnit(text).data.policy.mayStartSlowly && guardsData(text)
}

/** The texts of a group. An instance with a file of its own may have data that its template lacks. */
type GroupTexts = { readonly text: UnitText; readonly instances: ReadonlyMap<string, UnitText> }

const textsOf = ({ text, instances }: GroupTexts): readonly UnitText[] => [...new Set([text, ...instances.values()])]

/** Whether every text of a group says `AutoRollback=yes`. */
export const allowsAutoRollback = (group: GroupTexts): boolean =>
  textsOf(group).every((text) => settingsOf(text).autoRollback)

/** Whether any text of a group has data, whatever its `AutoRollback=` says. */
export const hasData = (group: GroupTexts): boolean =>
  textsOf(group).some((text) => describeUnit(text).data.policy.guardsDowngrade)

/** Whether an instance needs a step to get from one text to the other. An unknown text counts as different. */
export function needsStep(before: UnitText | undefined, after: UnitText): boolean {
  if (before === undefined) return true
  if (before.hash === after.hash) return false
  const change = changeOf(before, after)
  return change === 'restart' || change === 'reload'
}

/**
 * How long a service serves on, at least, when it gets the text `after`. A restart drains by the new text, a move by the
 * old one, and a reload takes effect at once.
 */
export const drainMsOfUpdate = (before: UnitText, after: UnitText): number =>
  isServer(before) && isServer(after) && changeOf(before, after) === 'restart'
    ? Math.min(settingsOf(before).drainMs, settingsOf(after).drainMs)
    : 0

/** Whether two texts of a template ask the same of a machine, so that an instance keeps its machine. */
export const needsSameRoom = (before: UnitText, after: UnitText): boolean => roomOf(before) === roomOf(after)

const roomOf = (text: UnitText): string =>
  getOrCreate(rooms, text.options, () => {
    const { metadata, ...others } = requirementsOf('', text)
    // JSON has no form for a map, and would show every `MachineMetadata=` as `{}`.
    return JSON.stringify([[...metadata], others, readPlacementSettings('', text.options)])
  })

function changeOf(before: UnitText, after: UnitText): UnitTextChange {
  const from = getOrCreate(changes, before.options, () => new WeakMap())
  return getOrCreate(from, after.options, () => classifyUnitChange(before.options, after.options))
}

/** Whether the unit runs to completion: a job such as a migration, or a oneshot that creates a volume, network or image. */
export const isJob = (text: UnitText): boolean => runsToCompletion(describeUnit(text))

/** Whether the unit only creates a volume, a network or an image. */
export const isResource = (text: UnitText): boolean => describeUnit(text).role === 'resource'

/** Whether a rollback loads this text without running it. A build runs, or its tag would stay on the failed image. */
export const isSkippedByRollback = (name: string, text: Pick<UnitText, 'options'>): boolean =>
  describeUnit(text).role === 'job' && !requirementsOf(name, text).global

/** Whether the unit is a service whose process is meant to keep running. */
export const isServer = (text: UnitText): boolean => describeUnit(text).role === 'server'

/** The placement requirements of a unit with this text. */
export function requirementsOf(name: string, { options }: Pick<UnitText, 'options'>): FleetRequirements {
  const byName = getOrCreate(requirements, options, () => new Map())
  return getOrCreate(byName, name, () => readRequirements(name, options))
}

/** Whether a unit's name is that of a template, such as `web@.service`. */
export const isTemplate = (name: string): boolean => /^[^@]+@\.\w+$/.test(name)
