/** Names the data of a unit independently of the unit, so that two units, or two versions of one, can be compared. */
import { expandSpecifiers, placeholderSpecifierContext } from '../names/specifiers.ts'
import type { UnitOption } from '../syntax/unit-option.ts'
import { quotedWordSyntax, wordsUntilError } from '../syntax/words.ts'
import { canHoldData, findLocalData, type LocalData } from './local-data.ts'
import { joinContinuationLines, serviceValues } from './read-options.ts'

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
  const expand = (text: string): string => withSpecifiers(unitName, withVariables(text, options))
  const seen = new Set<string>()
  return findLocalData(options)
    .flatMap((data) => placesOf(data, expand))
    .filter((place) => !seen.has(dataKey(place)) && seen.add(dataKey(place)))
}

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
    const value = expandSpecifiers(unitName, specifier, placeholderSpecifierContext)
    if (!value.ok) return specifier
    return isTemplate ? value.value.replace('@', '@%i') : value.value
  })
}
