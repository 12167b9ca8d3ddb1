/**
 * The groups that stay ahead when an application goes back to an earlier revision. A newer program may have converted
 * its data, so no command starts an older one on that data unless the operator names the group.
 */

import { getOrCreate } from '@cluster/prelude'
import {
  describeUnit,
  listedUnits,
  parseFleetName,
  readOptionsOrEmpty,
  renderOptions,
  renderProgram,
  type UnitOption,
} from '@cluster/unit-file/internal'
import type { StoredApplication } from './application.ts'
import { isBackupUnit } from './data/backup-set.ts'
import { guardsData, settingsOf } from './planner/unit-text.ts'
import { dataKeysOf } from './renames.ts'
import type { Revision, RevisionGroup } from './revision.ts'
import { groupInstances, instanceName } from './revision-instances.ts'
import { withoutSecretBinding } from './secret-binding.ts'
import { seedDifferently, seedKey } from './seeded-mounts.ts'
import { groupOf } from './steps.ts'

type Options = readonly UnitOption[]

/** The units that the cluster has, by name. */
export type UnitTexts = ReadonlyMap<string, StoredTexts>

type StoredTexts = {
  readonly options: Options
  readonly targetState?: string | undefined
  /** The other texts that single machines have while an update of a global unit is under way or has failed. */
  readonly machineOptions?: readonly Options[] | undefined
}

/** The texts of single machines that may have converted the data on those machines. */
const guardedMachineOptions = (unit: StoredTexts | undefined): readonly Options[] =>
  unit?.machineOptions?.filter((options) => guardsData({ options })) ?? []

/** A group as the cluster has it. `from` is the newest revision with that text, unless it has left the history. */
type KeptGroup = {
  readonly group: RevisionGroup
  readonly from: { readonly number: number; readonly revision: Revision } | undefined
}

/** The groups that the automatic rollback leaves, or has left, with the text of a failed revision. */
export function keptAfterFailure(stored: StoredApplication, units: UnitTexts): readonly KeptGroup[] {
  const { state, good = 0 } = stored.application ?? {}
  const base = stored.revisions.get(good)
  if (base === undefined || (state !== 'rolling-back' && state !== 'rolled-back')) return []
  const stays = (has: Options, old: Options | undefined): boolean =>
    (state === 'rolled-back' || !settingsOf({ options: has }).autoRollback) &&
    renderOptions(has) !== renderOptions(old ?? [])
  return findKeptGroups(stored, units, base, stays).filter(({ from }) => from === undefined || from.number > good)
}

/** The groups with data, or with the settings of a backup, that would change if they got the texts of `base`. */
export const keptForData = (stored: StoredApplication, units: UnitTexts, base: Revision): readonly KeptGroup[] =>
  findKeptGroups(stored, units, base, (has, old) => old !== undefined && isDowngrade(has, old))

/**
 * `kept`, and the other users of the builds and the writable mounts that stay with them. No unit would build the image that
 * `base` gives to those users, and they would write the files of `base` into the mount.
 *
 * @param isForced whether the operator takes a group back anyway
 */
export function withUsersOfKept(
  stored: StoredApplication,
  units: UnitTexts,
  base: Revision,
  kept: readonly KeptGroup[],
  isForced: (group: string) => boolean,
): readonly KeptGroup[] {
  const tiesOf = (options: Options) =>
    options.flatMap(({ name, value }) => (name === 'X-Build' || name === seedKey ? value : []))
  const ties = new Set(kept.flatMap(({ group }) => tiesOf(optionsOf(group))))
  if (ties.size === 0) return kept
  const stays = (has: Options, old: Options | undefined): boolean =>
    old !== undefined && tiesOf(has).some((hash) => ties.has(hash) && !tiesOf(old).includes(hash))
  const users = findKeptGroups(stored, units, base, stays).filter(
    ({ group: { name } }) => !isForced(name) && kept.every(({ group }) => group.name !== name),
  )
  return users.length === 0 ? kept : withUsersOfKept(stored, units, base, [...kept, ...users], isForced)
}

/** The groups of `base` that would write other files into a mount than a kept group, the `writer`, does. */
export const findSplitMounts = (base: Revision, kept: readonly KeptGroup[]) =>
  base.groups
    .filter(({ name }) => kept.every(({ group }) => group.name !== name))
    .flatMap((group) =>
      kept.flatMap(({ group: writer }) =>
        seedDifferently(optionsOf(group), optionsOf(writer)) ? { group: group.name, writer: writer.name } : [],
      ),
    )

/**
 * The groups that revision `to` would start on data that a later revision has given to another program. They cannot be
 * kept, because that program has another name (`writer`), has been removed, or has reached only some machines of a global
 * unit.
 */
export function findDataTakeovers(
  stored: StoredApplication,
  units: UnitTexts,
  to: number,
): readonly { readonly group: string; readonly writer: string }[] {
  const groups = stored.revisions.get(to)?.groups ?? []
  const names = new Set(groups.map(({ name }) => name))
  const byGroup = Map.groupBy(units, ([unit]) => groupOf(unit))
  const isWanted = (name: string) => byGroup.get(name)?.some(([, { targetState }]) => targetState !== 'inactive')
  const later = newestFirst(stored).flatMap(({ number, revision }) => (number > to ? [revision.groups] : []))
  return groups.flatMap((group) => {
    const isPartlyAhead = byGroup
      .get(group.name)
      ?.some(([name, unit]) => guardedMachineOptions(unit).some((has) => isDowngrade(has, optionsOf(group, name))))
    if (isPartlyAhead) return { group: group.name, writer: group.name }
    // An operator may have started the group again beside its successor. It then waits for the data to be free.
    const candidates = isWanted(group.name)
      ? later.flatMap((all) =>
          all.some(({ name }) => name === group.name) ? [] : all.filter(({ name }) => isWanted(name)),
        )
      : later.flat()
    const places = placesOf(group)
    const writer = candidates.find((other) =>
      other.name === group.name
        ? !byGroup.has(group.name)
        : places.length > 0 && !names.has(other.name) && placesOf(other).some((place) => places.includes(place)),
    )
    if (writer === undefined || !isTakeover(optionsOf(writer), optionsOf(group))) return []
    return { group: group.name, writer: writer.name }
  })
}

/** The groups that a rollback to revision `to` takes back only with `--downgrade`. */
export function findDowngrades(stored: StoredApplication, units: UnitTexts, to: number): readonly string[] {
  const base = stored.revisions.get(to)
  const kept = base === undefined ? [] : keptForData(stored, units, base).map(({ group }) => group.name)
  return [...new Set([...kept, ...findDataTakeovers(stored, units, to).map(({ writer }) => writer)])]
}

/** `base` with these groups, with their source files, and with the units that they need. */
export function withKeptGroups(base: Revision, kept: readonly KeptGroup[]): Revision {
  if (kept.length === 0) return base
  const groups = new Map(base.groups.map((group) => [group.name, group]))
  const sources = new Map(base.sources.map((file) => [file.path, file]))
  const taken = new Map(kept.map((each) => [each.group.name, each]))
  for (const { group, from } of taken.values()) {
    groups.set(group.name, group)
    const source = from?.revision.sources.find(({ path }) => path === group.source)
    if (source !== undefined) sources.set(source.path, source)
    // The units of its backup follow from its text.
    const isItsBackup = (other: RevisionGroup) => other.source === group.source && isBackupUnit(other.name)
    if (from !== undefined && !isBackupUnit(group.name)) {
      for (const { name } of base.groups.filter(isItsBackup)) if (!taken.has(name)) groups.delete(name)
      for (const other of from.revision.groups.filter(isItsBackup)) taken.set(other.name, { group: other, from })
    }
    const listed = (section: string, ...keys: string[]) =>
      listedUnits(group.name, optionsOf(group), section, keys).map(groupOf)
    const needed = [
      ...listed('Unit', 'Requires', 'Requisite', 'BindsTo'),
      ...listed('X-Fleet', 'MachineOf', 'StartAfter'),
    ]
    const named = new Set([...needed, ...listed('Unit', 'Wants')])
    for (const other of from?.revision.groups.filter(({ name }) => named.has(name) && !taken.has(name)) ?? []) {
      // An earlier build would put the earlier program under the same tag.
      if (
        describeUnit({ options: optionsOf(other) }).createsResource ||
        (needed.includes(other.name) && !groups.has(other.name))
      )
        taken.set(other.name, { group: other, from })
    }
  }
  return { ...base, groups: sortedValues(groups), sources: sortedValues(sources) }
}

/** @param stays whether a unit keeps the text that it has; `old` is its text in `base` */
function findKeptGroups(
  stored: StoredApplication,
  units: UnitTexts,
  base: Revision,
  stays: (has: Options, old: Options | undefined) => boolean,
): readonly KeptGroup[] {
  const olds = new Map(base.groups.map((group) => [group.name, group]))
  const versions = Map.groupBy(
    newestFirst(stored).flatMap((from) => from.revision.groups.map((group) => ({ group, from }))),
    ({ group }) => group.name,
  )
  const own = [...units].filter(([unit]) => versions.has(groupOf(unit)))
  return [...Map.groupBy(own, ([unit]) => groupOf(unit))].flatMap(([name, all]) => {
    const old = olds.get(name)
    // The instances of a template share their options, so each text is examined once.
    const distinct = new Map(
      all.flatMap(([unit, texts]) => [...guardedMachineOptions(texts), texts.options].map((has) => [has, unit])),
    )
    const ahead = [...distinct].filter(([has, unit]) => stays(has, old && optionsOf(old, unit)))
    const [has] = ahead[0] ?? []
    if (has === undefined) return []
    const found = versions
      .get(name)
      ?.find(({ group }) => ahead.some(([has, unit]) => renderOptions(has) === renderOptions(optionsOf(group, unit))))
    if (found !== undefined) return { ...found, group: withLaggingInstances(found.group, stored, units) }
    if (old === undefined || !guardsData({ options: has })) return []
    return { group: withLaggingInstances({ ...old, text: renderOptions(has) }, stored, units), from: undefined }
  })
}

/** An instance with data that the update has not reached keeps its text too: the way back must not upgrade it. */
function withLaggingInstances(group: RevisionGroup, stored: StoredApplication, units: UnitTexts): RevisionGroup {
  const lagging = groupInstances(group, stored.application?.scale ?? {}).flatMap(({ name }) => {
    const [unit, instance] = [units.get(name), parseFleetName(name)?.instance]
    const has = guardedMachineOptions(unit)[0] ?? unit?.options
    return has && instance && isDowngrade(has, optionsOf(group, name)) ? { instance, text: renderOptions(has) } : []
  })
  if (lagging.length === 0) return group
  const instances = new Map([...(group.instances ?? []), ...lagging].map((each) => [each.instance, each]))
  return { ...group, instances: [...instances.values()] }
}

/** Any change of a unit with data counts. A unit without data may have the backup settings of its companions. */
const isDowngrade = (has: Options, old: Options): boolean =>
  describeUnit({ options: has }).data.policy.guardsDowngrade
    ? guardsData({ options: has }) && ownTextOf(has) !== ownTextOf(old)
    : backupOf(has) !== backupOf(old)

/** Another name changes other lines too, so only the program and the backup count. The cluster cannot read versions. */
const isTakeover = (writer: Options, old: Options): boolean =>
  guardsData({ options: writer }) && (programOf(writer) !== programOf(old) || backupOf(writer) !== backupOf(old))

/** A text without the restarts and the versions of secrets, which every rollback takes from the present. */
const ownTextOf = (options: Options): string =>
  renderOptions(
    withoutSecretBinding(options)
      .filter(({ name }) => name !== 'RestartGeneration')
      .map((option) => (option.name === 'Secret' ? { ...option, value: option.value.replace(/@\d+$/, '') } : option)),
  )

const backupOf = (options: Options): string =>
  renderOptions(options.filter(({ section, name }) => section === 'X-Fleet' && name.startsWith('Backup')))

const programOf = (options: Options): string => renderProgram(withoutSecretBinding(options))

const parsedTexts = new WeakMap<RevisionGroup, Map<string, Options>>()

/** The text that a group gives to one of its units. */
function optionsOf(group: RevisionGroup, unit?: string): Options {
  const text = group.instances?.find(({ instance }) => instanceName(group.name, instance) === unit)?.text ?? group.text
  const parsed = getOrCreate(parsedTexts, group, () => new Map<string, Options>())
  return getOrCreate(parsed, text, () => readOptionsOrEmpty(text))
}

const placesOf = (group: RevisionGroup): readonly string[] =>
  dataKeysOf({ name: group.name, options: optionsOf(group) })

const newestFirst = ({ revisions }: StoredApplication) =>
  Array.from(revisions, ([number, revision]) => ({ number, revision })).sort((one, other) => other.number - one.number)

const sortedValues = <Value>(byName: ReadonlyMap<string, Value>): readonly Value[] =>
  [...byName].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, value]) => value)
