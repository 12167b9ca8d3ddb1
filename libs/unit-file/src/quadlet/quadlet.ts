/**
 * The state of one Quadlet file during translation, with helpers to read its values and build its service. Rules:
 * docs/rules/quadlet.md §3.
 */

import { valueOr } from '@cluster/prelude'
import { splitWords } from '../syntax/words.ts'
import type { QuadletErrorKind, QuadletProblem, QuadletWarningKind } from './problem.ts'
import { ensureSection, findSection, type QuadletLine, type Section } from './sections.ts'

/** Facts about the machines that will run the services. All are optional. */
export type TranslateOptions = {
  /** The path of podman on the machines. Default `/usr/bin/podman`. */
  readonly podman?: string | undefined
  /** The oldest podman that the services must run on: 4.3 is Debian 12's. */
  readonly oldestPodman?: '4.3' | '5' | undefined
  /** Whether root runs the services. Lines that are written for a user's own podman then get a warning. */
  readonly isRootful?: boolean | undefined
  /** The exit policy of a pod without `ExitPolicy=`. Default `stop`, as in podman. */
  readonly podExitPolicy?: 'stop' | 'continue' | undefined
  /** Whether the machine has an optional device (`AddDevice=-…`). If absent, optional devices are left out. */
  readonly hasDevice?: ((path: string) => boolean) | undefined
  /** The secrets that the application has in the cluster. `Secret=` of `[Container]` means these, and not podman's. */
  readonly secrets?: { readonly application: string; readonly names: readonly string[] } | undefined
}

/** A type of Quadlet file. */
export type QuadletType = {
  /** The type's own section, such as `Container`. */
  readonly section: string
  /** The suffix in the service's name, such as `-volume`. */
  readonly suffix: string
  readonly keys: ReadonlySet<string>
  /** The name of the resource in podman: the container, volume, network and so on. */
  readonly resource: (unit: Quadlet) => string
  /** Fills the service's sections. */
  readonly write: (unit: Quadlet) => void
}

export type Quadlet = {
  /** The path as the caller gave it. */
  readonly path: string
  /** The file name, such as `web.container`. */
  readonly name: string
  readonly type: QuadletType
  /** The sections of the service being generated. */
  readonly sections: Section[]
  /** The type-specific section, such as `[Container]`, as it is written in the Quadlet file. */
  readonly own: Section
  /** Keyed by position and message, to remove duplicates: a value may be read once for each command of the service. */
  readonly problems: Map<string, QuadletProblem>
  /** The Quadlet files that this one references, each with the referring key or line. They must share a machine. */
  readonly needs: Map<Quadlet, string | QuadletLine>
  /** All Quadlet files that are translated together, by file name. */
  readonly all: ReadonlyMap<string, Quadlet>
  readonly options: TranslateOptions
}

// Reading the file's values

const assignments = (section: Section | undefined, key: string): readonly QuadletLine[] =>
  section?.lines.filter((line) => line.key === key) ?? []

export const hasKey = (unit: Quadlet, key: string): boolean => assignments(unit.own, key).length > 0

/** The assignments to `key` after its last empty assignment (`Key=`), which resets the list. */
export function assignmentsSinceReset(section: Section | undefined, key: string): readonly QuadletLine[] {
  const found = assignments(section, key)
  return found.slice(found.findLastIndex(({ value }) => value === '') + 1)
}

/** The last value of a key in the type-specific section, without surrounding quotes; empty if the key is not set. */
export const lastValue = (unit: Quadlet, key: string): string => last(unit.own, key)

/** The last value of a key in `[Service]`, without surrounding quotes. */
export const serviceSectionValue = (unit: Quadlet, key: string): string =>
  last(findSection(unit.sections, 'Service'), key)

function last(section: Section | undefined, key: string): string {
  const value = assignments(section, key).at(-1)?.value.trimEnd() ?? ''
  return /^"(.*)"$/s.exec(value)?.[1] ?? value
}

export const splitAssignmentWords = ({ value }: QuadletLine): readonly string[] =>
  valueOr(splitWords(value, { quotes: 'undone', escapes: 'kept', openQuote: 'allow' }), [])

export const wordsOfKey = (unit: Quadlet, key: string): readonly string[] =>
  assignmentsSinceReset(unit.own, key).flatMap(splitAssignmentWords)

export const commandArgsOfKey = (unit: Quadlet, key: string): readonly string[] =>
  assignmentsSinceReset(unit.own, key).flatMap((line) => argsOf(unit, line))

/** The arguments of the last assignment only, as for `Exec=`. */
export const lastCommandArgsOfKey = (unit: Quadlet, key: string): readonly string[] =>
  assignments(unit.own, key)
    .slice(-1)
    .flatMap((line) => argsOf(unit, line))

/** The arguments of one assignment. */
export function argsOf(unit: Quadlet, line: QuadletLine): readonly string[] {
  const split = splitWords(line.value, { quotes: 'undone', escapes: 'c', openQuote: 'allow' })
  if (split.ok) return split.value
  const message = `podman drops ${line.key}= as a whole: it has an unknown escape`
  addWarning(unit, 'dropped-value', line, message, 'write \\\\ for \\')
  return []
}

/** The `NAME=VALUE` and `NAME` items of a key, sorted by name. The last item of a name wins. */
export function keyValuePairs(unit: Quadlet, key: string): readonly string[] {
  const byName = new Map(commandArgsOfKey(unit, key).map((pair) => [pair.split('=', 1)[0] ?? '', pair]))
  return [...byName].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, pair]) => pair)
}

export const isKeyTrue = (unit: Quadlet, key: string): boolean => /^(?:1|yes|true|on)$/i.test(lastValue(unit, key))

// Reporting problems

export const addError = (
  unit: Quadlet,
  kind: QuadletErrorKind,
  at: string | QuadletLine,
  message: string,
  remedy: string,
): void => addProblem(unit, { severity: 'error', kind, ...placeOf(unit, at), message, remedy })

export const addWarning = (
  unit: Quadlet,
  kind: QuadletWarningKind,
  at: string | QuadletLine,
  message: string,
  remedy: string,
): void => addProblem(unit, { severity: 'warning', kind, ...placeOf(unit, at), message, remedy })

export const addProblem = ({ problems }: Quadlet, problem: QuadletProblem): void => {
  problems.set(`${problem.path}:${problem.line}: ${problem.message}`, problem)
}

function placeOf(unit: Quadlet, at: string | QuadletLine): { readonly path: string; readonly line: number } {
  const found =
    typeof at === 'string' ? [...unit.sections, unit.own].flatMap((section) => assignments(section, at)).at(-1) : at
  return { path: found?.path ?? unit.path, line: found?.line ?? 1 }
}

// Building the service

/** Adds an assignment at the end of a section. */
export const addSetting = (
  unit: Quadlet,
  section: 'Unit' | 'Service' | 'X-Fleet',
  key: string,
  value: string,
): void => {
  ensureSection(unit.sections, section).lines.push({ key, value, path: unit.path, line: 1 })
}

/** Adds an assignment to `[Service]` if the file has none. */
export const addServiceDefault = (unit: Quadlet, key: string, value: string): void => {
  if (serviceSectionValue(unit, key) === '') addSetting(unit, 'Service', key, value)
}

/** Sets a value in `[Service]`, replacing the last assignment in place if there is one. */
export function setServiceValue(unit: Quadlet, key: string, value: string): void {
  const service = ensureSection(unit.sections, 'Service')
  const index = service.lines.findLastIndex((line) => line.key === key)
  const found = service.lines[index]
  if (found === undefined) addSetting(unit, 'Service', key, value)
  else service.lines[index] = { ...found, value }
}

const escapes: Readonly<Record<string, string>> = {
  '\x07': '\\a',
  '\b': '\\b',
  '\f': '\\f',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\v': '\\v',
  '"': '\\"',
  '\\': '\\\\',
}

/** Quotes a word for an `Exec…=` line if necessary. `%` and `$` are not escaped, so that systemd expands them. */
export const quoteWord = (word: string): string =>
  // systemd would take a bare semicolon for the end of the command.
  word === '' || word === ';' || /[\s\0-\x20\x7f"'\\]/.test(word)
    ? `"${word.replace(/[\0-\x20\x7f"\\]/g, (character) => escapes[character] ?? hexEscape(character))}"`
    : word

const hexEscape = (character: string): string => `\\x${character.charCodeAt(0).toString(16).padStart(2, '0')}`

/** Renders a podman command line, including the file's global options. */
export const renderPodmanCommand = (unit: Quadlet, command: readonly string[]): string =>
  [
    unit.options.podman ?? '/usr/bin/podman',
    ...assignmentsSinceReset(unit.own, 'ContainersConfModule').map(({ value }) => `--module=${value}`),
    ...commandArgsOfKey(unit, 'GlobalArgs'),
    ...command,
  ]
    .map(quoteWord)
    .join(' ')
