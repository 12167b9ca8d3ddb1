/** Names the data of a unit independently of the unit, so that two units, or two versions of one, can be compared. */
import { expandSpecifiers, placeholderSpecifierContext } from '../names/specifiers.ts'
import type { UnitOption } from '../syntax/unit-option.ts'
import { quotedWordSyntax, wordsUntilError } from '../syntax/words.ts'
import { matchGlob } from './go-glob.ts'
import { canHoldData, findLocalData, type LocalData } from './local-data.ts'
import { joinContinuationLines, serviceValues } from './read-options.ts'
import { readRequirements } from './requirements.ts'
import { readFleetSettings } from './settings.ts'

/** A named volume, a directory below /var/lib that systemd manages, or an absolute path. */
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

/** Equal for two places that are the same data: the name, with `state:X` for /var/lib/X and `volume:X` for its directory. */
export const dataKey = (place: DataPlace): string =>
  dataName(place)
    .replace(/^path:\/var\/lib\/(?:docker|containers\/storage)\/volumes\/([^/]+)(?:\/_data)?/, 'volume:$1')
    .replace(/^path:\/var\/lib\/(?:private\/)?/, 'state:')

/**
 * The places of `findLocalData`, each once; one may lie inside another. Paths are normalized. Variables of
 * `Environment=` and specifiers are expanded, except those that depend on the machine, such as `%H`, and a template's
 * `%i`. Data that the text does not name is left out: the volumes of `podman kube play`, and a path in another variable.
 */
export function findDataPlaces(unitName: string, options: readonly UnitOption[]): readonly DataPlace[] {
  const seen = new Set<string>()
  return findLocalData(options)
    .flatMap((data) => placesOf(data, expanderOf(unitName, options)))
    .filter((place) => !seen.has(dataKey(place)) && seen.add(dataKey(place)))
}

/** The `dataKey` of each place of a unit. */
const findDataKeys = (unitName: string, options: readonly UnitOption[]): readonly string[] =>
  findDataPlaces(unitName, options).map(dataKey)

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
  const ofOther = findDataKeys(instance('2'), options)
  return findLocalData(options).flatMap((data) =>
    placesOf(data, expanderOf(instance('1'), options)).flatMap((place) => {
      const own = `${place.kind === 'path' ? place.path : place.name}-%i`
      const remedy = `give each instance its own with %i: ${own}; or add to [X-Fleet] Conflicts=${instance('*')} for one instance on each machine, or Sticky=no if they may share it`
      return ofOther.includes(dataKey(place)) ? { key: dataKey(place), option: data.option, remedy } : []
    }),
  )
}

const expanderOf = (unitName: string, options: readonly UnitOption[]) => (text: string) =>
  withSpecifiers(unitName, withVariables(text, options))

function placesOf({ option, source, client }: LocalData, expand: (text: string) => string): readonly DataPlace[] {
  if (option.name === 'StateDirectory') {
    return wordsOf(joinContinuationLines(option.value)).flatMap((word) => {
      const [directory = '', , flags] = word.split(':')
      const name = normalize(expand(directory)).slice(1)
      return name === '' || flags === 'ro' ? [] : { kind: 'state', name }
    })
  }
  const name = expand(source ?? '')
  if (name.startsWith('/')) {
    const path = normalize(name)
    return canHoldData(path) && !path.includes('$') ? [{ kind: 'path', path }] : []
  }
  if (client === undefined || !/^[\w%][^/$]*$/.test(name)) return []
  return [{ kind: 'volume', name, engine: client.endsWith('podman') ? 'podman' : 'docker', client }]
}

const wordsOf = (value: string): readonly string[] => wordsUntilError(value, quotedWordSyntax).words

function normalize(path: string): string {
  const parts: string[] = []
  for (const part of path.split('/')) {
    if (part === '..') parts.pop()
    else if (part !== '' && part !== '.') parts.push(part)
  }
  return `/${parts.join('/')}`
}

const withVariables = (text: string, options: readonly UnitOption[]): string =>
  text.replace(/\$\{?(\w+)\}?/g, (variable, name: string) => {
    const assignments = serviceValues(options, 'Environment').flatMap(({ value }) => wordsOf(value))
    return assignments.findLast((word) => word.startsWith(`${name}=`))?.slice(name.length + 1) ?? variable
  })

function withSpecifiers(unitName: string, text: string): string {
  const isTemplate = unitName.includes('@.')
  return text.replace(/%./g, (specifier) => {
    if (!(isTemplate ? /[jJnNpPCEhLStTVgGuU]/ : /[fiIjJnNpPCEhLStTVgGuU]/).test(specifier)) return specifier
    const value = expandSpecifiers(specifier, { ...placeholderSpecifierContext, unitName })
    if (!value.ok) return specifier
    return isTemplate ? value.value.replace('@', '@%i') : value.value
  })
}
