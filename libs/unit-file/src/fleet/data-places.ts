/** Names the data of a unit independently of the unit, so that two units, or two versions of one, can be compared. */
import type { UnitOption } from '../syntax/unit-option.ts'
import { quotedWordSyntax, wordsUntilError } from '../syntax/words.ts'
import { mayRunContainers } from '../values/container-run.ts'
import { expandFleetSpecifiers } from './fleet-specifiers.ts'
import { matchGlob } from './go-glob.ts'
import { canHoldData, findLocalData, type LocalData } from './local-data.ts'
import { memoizeByText } from './memoize-by-text.ts'
import { joinContinuationLines, serviceValues } from './read-options.ts'
import { readRequirements } from './requirements.ts'
import { readFleetSettings } from './settings.ts'
import { expandKnownSpecifiers } from './unit-specifiers.ts'
import { readVariables } from './unit-variables.ts'

/**
 * A named volume, a directory below /var/lib that systemd manages, or an absolute path. Comments call each of these a
 * *data directory*, although a path may also be a single file.
 */
export type DataPlace =
  | {
      readonly kind: 'volume'
      readonly name: string
      /** nerdctl counts as docker. */
      readonly engine: 'docker' | 'podman'
      /** The program that manages the volume, as the unit names it: `/usr/bin/podman`. */
      readonly client: string
    }
  | { readonly kind: 'state'; readonly name: string }
  | { readonly kind: 'path'; readonly path: string }

/** `volume:NAME`, `state:NAME` or `path:PATH`. */
export const dataName = (place: DataPlace): string => `${place.kind}:${place.kind === 'path' ? place.path : place.name}`

/**
 * Equal for two data directories that are the same data: the name, with `state:X` for /var/lib/X and `volume:X` for its
 * directory.
 */
export const dataKey = (place: DataPlace): string =>
  dataName(place)
    .replace(/^path:\/var\/lib\/(?:docker|containers\/storage)\/volumes\/([^/]+)(?:\/_data)?/, 'volume:$1')
    .replace(/^path:\/var\/lib\/(?:private\/)?/, 'state:')

/** Data whose volume or path only the machine knows. No backup or move can copy it. */
export type UnnamedData = {
  /** Its name in lists and in `BackupExclude=`, such as `unnamed:${UPLOADS}` or `unnamed:compose`. */
  readonly name: string
  /** The same, with the specifiers that the unit's text has. */
  readonly writtenName: string
  readonly declared: LocalData
}

/** Where the data of a unit is. All that `findLocalData` returns is in `places` or in `unnamed`, or is no data after all. */
export type ResolvedData = {
  /**
   * Each data directory comes once; one may lie inside another. Paths are normalized. Variables of `Environment=` and
   * specifiers are expanded, except a template's `%i`.
   */
  readonly places: readonly DataPlace[]
  readonly unnamed: readonly UnnamedData[]
  /**
   * The keys by which units are compared: the `dataKey` of each data directory, and that of unnamed data whose path is
   * likely, such as `/srv/%H`, or a variable that an env file may override.
   */
  readonly keys: readonly string[]
}

/** Resolves the data that `findLocalData` has found in these options. */
export function resolveData(
  unitName: string,
  options: readonly UnitOption[],
  declared: readonly LocalData[],
): ResolvedData {
  const all = declared.map((data) => ({ data, ...locate(unitName, options, data) }))
  const seen = new Set<string>()
  const isFirst = (name: string): boolean => !seen.has(name) && Boolean(seen.add(name))
  return {
    places: all.flatMap(({ places, isNamed }) => (isNamed ? places : [])).filter((place) => isFirst(dataKey(place))),
    unnamed: all.flatMap(({ data, isNamed }) => (isNamed ? [] : toUnnamed(unitName, data))),
    keys: [...new Set(all.flatMap(({ places }) => places.map(dataKey)))],
  }
}

/** The settings whose paths systemd opens, mounts or creates as root, whichever user the unit has. */
const keysOfRoot =
  /^(?:Bind(?:ReadOnly)?Paths|Read(?:Only|Write)(?:Paths|Directories)|Root(?:Directory|Image)|(?:Mount|Extension)(?:Images|Directories)|EnvironmentFile|LoadCredential(?:Encrypted)?|Standard(?:Input|Output|Error)|OpenFile|Listen\w+|CreateHostPath)$/

/**
 * The `dataKey` of each path that root resolves for a unit, as far as its text shows: its data, the paths of settings such
 * as `EnvironmentFile=`, and those in the commands of a container client or with the prefix `+` or `!`.
 */
export const findKeysFollowedByRoot = memoizeByText((unitName, options): readonly string[] => {
  const variables = readVariables(options)
  const paths = options.flatMap(({ name, value }) => {
    const text = expandKnownSpecifiers(unitName, variables.expand(joinContinuationLines(value)))
    if (keysOfRoot.test(name)) return text.match(/(?<![\w/.}])\/[^\s:,"']+/g) ?? []
    const isOfRoot = name.startsWith('Exec') && (/^[-@:]*[+!]/.test(text) || mayRunContainers(text))
    // A path after a colon is one inside the container.
    return (isOfRoot && text.match(/(?<![\w/.}:])\/[^\s:,;"']+/g)) || []
  })
  const { keys } = resolveData(unitName, options, findLocalData(options))
  return [...new Set([...keys, ...paths.map((path) => dataKey({ kind: 'path', path: normalize(path) }))])]
})

/** The name of unnamed data, from its path or variable. It is a valid word of `BackupExclude=`. */
export const unnamedDataName = (word: string): string =>
  `unnamed:${word.replace(/(?<=[^/])\/+$/, '').replace(/[\s"'\\]+|(?<=\/)\.\.?(?=\/|$)/g, '_')}`

function toUnnamed(unitName: string, declared: LocalData): UnnamedData {
  const writtenName = unnamedDataName(declared.opaque ?? declared.source ?? declared.option.value)
  return { name: expandFleetSpecifiers(unitName, writtenName), writtenName, declared }
}

/** Data that all instances of a template would name alike, with the line that declares it. */
export type SharedInstanceData = { readonly key: string; readonly option: UnitOption; readonly remedy: string }

/**
 * The data that two instances of this unit's template would both write if they met on a machine. Instances of a oneshot
 * take turns, and `Sticky=no` says that the data needs no protection.
 */
export function findSharedInstanceData(
  unitName: string,
  options: readonly UnitOption[],
): readonly SharedInstanceData[] {
  const instance = (id: string): string => unitName.replace(/@.*\./, `@${id}.`)
  const { global, conflicts } = readRequirements(instance('1'), options)
  const isOneshot = serviceValues(options, 'Type').at(-1)?.value === 'oneshot'
  const isApart = global || conflicts.some((glob) => matchGlob(glob, instance('2')))
  if (!unitName.includes('@') || isOneshot || isApart || readFleetSettings(unitName, options).sticky === false)
    return []
  const declared = findLocalData(options)
  const ofOther = resolveData(instance('2'), options, declared).keys
  return declared.flatMap((data) =>
    locate(instance('1'), options, data).places.flatMap((place) => {
      const own = `${place.kind === 'path' ? place.path : place.name}-%i`
      const remedy = `give each instance its own data with %i: ${own}; or add to [X-Fleet] Conflicts=${instance('*')} for one instance on each machine, or Sticky=no if the instances may share the data`
      return ofOther.includes(dataKey(place)) ? { key: dataKey(place), option: data.option, remedy } : []
    }),
  )
}

/** `places` without `isNamed` are only likely. `isNamed` without `places` is no data, or is declared by another line. */
type Location = { readonly places: readonly DataPlace[]; readonly isNamed: boolean }

const unknownLocation: Location = { places: [], isNamed: false }

function locate(unitName: string, options: readonly UnitOption[], data: LocalData): Location {
  const { option, source = '', client, opaque } = data
  if (opaque !== undefined) return unknownLocation
  const variables = readVariables(options)
  const expand = (text: string): string => expandKnownSpecifiers(unitName, variables.expand(text))
  if (option.name === 'StateDirectory') {
    const names = wordsOf(joinContinuationLines(option.value)).flatMap((word) => {
      const [directory = '', , flags] = word.split(':')
      return flags === 'ro' ? [] : normalize(expand(directory)).slice(1) || []
    })
    return { places: names.map((name) => ({ kind: 'state', name })), isNamed: !names.some(dependsOnMachine) }
  }
  const isStateDirectory = /^\$\{?STATE_DIRECTORY\}?(?:\/|$)/.test(source) && !source.includes('..')
  if (isStateDirectory && serviceValues(options, 'StateDirectory').length > 0) return { places: [], isNamed: true }
  const name = expand(source)
  const isNamed = variables.isKnown(source) && !dependsOnMachine(name)
  if (name.includes('$')) return unknownLocation
  if (name.startsWith('/')) {
    const path = normalize(name)
    return { places: canHoldData(path) ? [{ kind: 'path', path }] : [], isNamed }
  }
  if (client === undefined || !/^[\w%][^/]*$/.test(name)) return unknownLocation
  return {
    places: [{ kind: 'volume', name, engine: client.endsWith('podman') ? 'podman' : 'docker', client }],
    isNamed,
  }
}

/** Whether a specifier is left that the name of an instance does not expand, such as `%H`. */
const dependsOnMachine = (expanded: string): boolean => /%[^fiI]/.test(expanded.replaceAll('%%', ''))

const wordsOf = (value: string): readonly string[] => wordsUntilError(value, quotedWordSyntax).words

function normalize(path: string): string {
  const parts: string[] = []
  for (const part of path.split('/')) {
    if (part === '..') parts.pop()
    else if (part !== '' && part !== '.') parts.push(part)
  }
  return `/${parts.join('/')}`
}
