/** The data that one snapshot covers: that of a unit with `Backup=` and of all its companions. See docs/reference/backups.md. */
import { isPathWithin } from '@cluster/prelude'
import type { UnitOption } from '@cluster/unit-file/internal'
import {
  type DataPlace,
  dataKey,
  dataName,
  describeUnit,
  findKeysFollowedByRoot,
  matchGlob,
  parseFleetName,
  readBackupSettings,
  unnamedDataName,
} from '@cluster/unit-file/internal'
import * as v from 'valibot'
import type { Stored } from '../facts/fact.ts'

const names = v.array(v.string())

const placeSchema = v.variant('kind', [
  v.object({
    kind: v.literal('volume'),
    name: v.string(),
    engine: v.picklist(['docker', 'podman']),
    client: v.string(),
  }),
  v.object({ kind: v.literal('state'), name: v.string() }),
  v.object({ kind: v.literal('path'), path: v.string() }),
])

const backedUpPlaceSchema = v.object({
  place: placeSchema,
  /** The paths inside it that `BackupExclude=` leaves out, relative to it. */
  excludes: names,
  /** The paths inside it that root resolves for the units, such as the source of another mount, relative to it. They may have wildcards. */
  followed: v.optional(names),
  /** Only units that have yet to run may use it, such as the service of a timer. So it may be missing until it has had files. */
  isOptional: v.optional(v.literal(true)),
  /** Only containers use it, so a symbolic link in it may mean one of their paths. */
  isInContainer: v.optional(v.literal(true)),
  /** The command line with which a companion creates the volume, with its options. */
  create: v.optional(names),
})

/** One data directory of a backup set. */
export type BackedUpPlace = Stored<typeof backedUpPlaceSchema>

export const backupSetSchema = v.object({
  application: v.string(),
  /** The unit with `Backup=`. */
  unit: v.string(),
  /** Its instance name, which tells its snapshots from those of other instances with the same data directories. */
  instance: v.optional(v.string()),
  /** The unit and its companions, with the backup's own service and timer, in name order. */
  units: names,
  /** Those of `units` that write to one of `places`. */
  writers: names,
  /** No data directory lies inside another. */
  places: v.array(backedUpPlaceSchema),
  /**
   * The names of the data directories that `BackupExclude=` leaves out as a whole, and of the data that has no known
   * path.
   */
  excluded: names,
  /** A calendar expression. */
  schedule: v.string(),
  mode: v.picklist(['stop', 'live']),
  /** The `BackupCommand=` of each unit that has one; absent if none has. */
  commands: v.optional(v.array(v.object({ unit: v.string(), command: v.string() }))),
  /** How many snapshots to keep, as in restic's `--keep-hourly` and so on. */
  keep: v.record(v.picklist(['hourly', 'daily', 'weekly', 'monthly', 'yearly']), v.number()),
  /** The longest time for which a backup may keep the units stopped, or each of `commands` may run. */
  pauseMs: v.number(),
})

/** What a backup covers, and its settings. */
export type BackupSet = Stored<typeof backupSetSchema>

/** The application's secret with the repository, its password and the provider's keys, under restic's variable names. */
export const backupSecretName = 'restic.env'

const jobPrefix = 'fleet-backup-'

/** The service that backs up a unit or the instances of a template: `fleet-backup-db.service` for `db.service`. */
export const backupJobOf = (unit: string): string => `${jobPrefix}${unit.replace(/\.\w+$/, '')}.service`

/** Whether `apply` reserves this name for the service or the timer of a backup. */
export const isBackupUnit = (name: string): boolean => name.startsWith(jobPrefix)

/** A unit or a companion. `isLaunched` is false for one that a timer or an operator starts. */
export type BackupMember = {
  readonly name: string
  readonly options: readonly UnitOption[]
  readonly isLaunched: boolean
}

/** The backup set of a backup's service and its companions; `undefined` if none of them has `Backup=`. */
export function readBackupSet(
  application: string,
  job: string,
  companions: readonly BackupMember[],
): BackupSet | undefined {
  const members = companions.toSorted((one, other) => (one.name < other.name ? -1 : 1))
  const configured = members.flatMap(({ name, options }) => {
    const settings = readBackupSettings(name, options)
    return settings.schedule === undefined ? [] : { ...settings, schedule: settings.schedule, unit: name }
  })
  const owner = configured.find(({ unit }) => backupJobOf(unit) === job) ?? configured[0]
  if (owner === undefined) return undefined
  const excludes = members.flatMap(({ name, options }) => readBackupSettings(name, options).excludes.map(excludedKey))
  const uses = members.flatMap((member) =>
    describeUnit(member).data.places.map((place) => ({ member, place, key: dataKey(place) })),
  )
  const isExcluded = (key: string): boolean => excludes.some((exclude) => isPathWithin(key, exclude))
  const included = uses.filter(({ key }) => !isExcluded(key))
  const outermost = included.filter(
    ({ key }, index) => !included.some((other, at) => (other.key === key ? at < index : isPathWithin(key, other.key))),
  )
  const creations = members.flatMap((member) => describeUnit(member).volumeCreations)
  const followed = [...new Set(members.flatMap(({ name, options }) => findKeysFollowedByRoot(name, options)))]
  const followedIn = (key: string): readonly string[] | undefined => {
    const depth = key.split('/').length
    const inside = followed.flatMap((each) => {
      const parts = each.split('/')
      const [top, rest] = [parts.slice(0, depth).join('/'), parts.slice(depth).join('/')]
      // A wildcard may stand for the data directory itself.
      return rest !== '' && (top === key || matchGlob(top, key)) ? rest : []
    })
    return inside.length > 0 ? inside : undefined
  }
  const places = outermost.map(
    ({ place, key }): BackedUpPlace => ({
      place,
      excludes: excludes.filter((each) => isPathWithin(each, key)).map((each) => each.slice(key.length + 1)),
      followed: followedIn(key),
      isOptional: included.some((use) => use.key === key && use.member.isLaunched) ? undefined : true,
      isInContainer: included.every((use) => !isPathWithin(use.key, key) || mountsInContainer(use.member)) || undefined,
      create: creations.find(({ volume }) => `volume:${volume}` === key)?.argv,
    }),
  )
  const excluded = uses.filter(({ key }) => isExcluded(key)).map(({ place }) => dataName(place))
  // `apply` refuses unnamed data without `BackupExclude=`, but a companion may come from elsewhere.
  const unnamed = members.flatMap((member) => describeUnit(member).data.unnamed.map(({ name }) => name))
  const commands = members.flatMap(({ name, options }) => {
    const { command } = readBackupSettings(name, options)
    return command === undefined ? [] : { unit: name, command }
  })
  const { unit, schedule, mode, keep, pauseMs } = owner
  return {
    application,
    unit,
    instance: parseFleetName(unit)?.instance || undefined,
    units: members.map(({ name }) => name),
    writers: [...new Set(included.map(({ member }) => member.name))],
    places,
    excluded: [...new Set([...excluded, ...unnamed])],
    schedule,
    mode,
    ...(commands.length > 0 && { commands }),
    keep,
    pauseMs,
  }
}

const mountsInContainer = (member: BackupMember): boolean =>
  describeUnit(member).data.declared.some(({ client }) => client !== undefined)

/** The key of a word of `BackupExclude=`: a path, a volume, a variable, or a name as `fleetctl data list` prints it. */
export function excludedKey(word: string): string {
  const text = word.replace(/^path:|\/+$/g, '')
  if (/^(?:volume|state|unnamed):/.test(text)) return text
  if (text.includes('$')) return unnamedDataName(text)
  return text.startsWith('/') ? dataKey({ kind: 'path', path: text } satisfies DataPlace) : `volume:${text}`
}
