/**
 * Loads a unit from a file tree as systemd does: finds its main file, names, drop-ins and dependency symlinks, and
 * evaluates them. docs/rules/unit-files.md §5 (aliases), §7.
 */

import { argumentRules, err, ok, type Result } from '@cluster/prelude'
import { check, checkString } from '../arguments.ts'
import { placeholderSpecifierContext, type SpecifierContext } from '../names/specifiers.ts'
import { isLoadableName, parentSliceOf, parseUnitName, type UnitNameError, unitNameParts } from '../names/unit-name.ts'
import { compareBytes } from '../syntax/byte-text.ts'
import type { UnitMessage } from '../values/unit-message.ts'
import { findDependencyLinks, findDropIns } from './drop-ins.ts'
import { evaluateUnitSources, type LoadState, type UnitEvaluation } from './evaluate-unit.ts'
import { findUnit, indexUnitFiles, type UnitFileIndex } from './find-unit.ts'
import type { SystemdFile } from './read-systemd.ts'
import { systemSearchPath, type UnitSearchPath } from './unit-search-path.ts'
import { isMask, type UnitTree } from './unit-tree.ts'

/** Options for `loadUnit`. */
export type LoadOptions = {
  /** The machine, for specifiers; `fragmentPath` is filled in by the loader. */
  readonly specifiers?: Partial<SpecifierContext> | undefined
  /** Default: the system manager's search path. */
  readonly searchPath?: UnitSearchPath | undefined
  /** `indexUnitFiles(tree, searchPath)`, for callers that load many units of one tree. */
  readonly files?: UnitFileIndex | undefined
}

/** A loaded unit: its load state, names, files and evaluation. */
export type LoadedUnit = {
  readonly loadState: LoadState | 'not-found'
  /** The primary name: the name of the file that all aliases resolve to, with the instance filled in. */
  readonly id: string
  /** All names, sorted. */
  readonly names: readonly string[]
  /** Path of the main file. */
  readonly fragment?: string | undefined
  /** Paths in order of application, masked ones included. */
  readonly dropIns: readonly string[]
  /** The units in `Wants=` and in `.wants/` directories, sorted. Implicit dependencies are not included. */
  readonly wants: readonly string[]
  /** The units in `Requires=` and in `.requires/` directories, and a slice's parent, sorted. */
  readonly requires: readonly string[]
  /** systemd's messages while it finds and reads the unit, in order. */
  readonly messages: readonly UnitMessage[]
  /** The evaluation of the unit's files; absent if it has none. */
  readonly evaluation?: UnitEvaluation
}

/** An error for a name that systemd cannot load, regardless of the files. */
export type LoadError = UnitNameError | { readonly kind: 'template' | 'no-instances-of-type'; readonly message: string }

/**
 * Loads a unit by one of its names.
 *
 * @param name a full unit name; refused if it is invalid, a template, or an instance of a type without instances
 */
export function loadUnit(tree: UnitTree, name: string, options: LoadOptions = {}): Result<LoadedUnit, LoadError> {
  check.argument('tree', tree, argumentRules.having('the result of createUnitTree()', 'look'))
  checkString('name', name)
  check.argument('options', options, argumentRules.object)
  const { searchPath = systemSearchPath } = options
  const given = { ...placeholderSpecifierContext, ...options.specifiers }
  const files = options.files ?? indexUnitFiles(tree, searchPath)
  const parsed = parseUnitName(name)
  if (!parsed.ok) return parsed
  const unit = parsed.value
  if (unit.kind === 'template') {
    return err({ kind: 'template', message: `Unit name ${name} is missing the instance name.` })
  }
  if (!isLoadableName(unit)) {
    return err({ kind: 'no-instances-of-type', message: `“${name}”: units of type ${unit.type} have no instances` })
  }
  const found = findUnit(files, unit)
  const main = found.fragment === undefined ? undefined : readMain(tree, found.fragment)
  if (main === undefined && !(found.fragment === undefined && unit.type === 'slice')) {
    return ok(notFound(name, files, found.fragment))
  }
  const { fragmentPath: _other, ...machine } = given
  const specifiers = main === undefined ? machine : { ...machine, fragmentPath: tree.realPath(main.path) ?? main.path }
  const sources = { unitName: found.id, aliases: found.names, mainName: name, specifiers, main }

  // If parsing of the main file is aborted, loading ends before drop-ins and aliases are considered.
  const alone = evaluateUnitSources({ ...sources, unitName: name, aliases: [] })
  if (alone.mainFile === 'stopped') {
    return ok({
      loadState: alone.loadState,
      id: name,
      names: [name],
      fragment: main?.path,
      dropIns: [],
      ...dependenciesOf(files, alone, [], []),
      messages: messagesOf(alone),
      evaluation: alone,
    })
  }

  const dropIns = findDropIns(tree, searchPath, found)
  const wants = findDependencyLinks(tree, searchPath, found, 'wants')
  const requires = findDependencyLinks(tree, searchPath, found, 'requires')
  // A dependency symlink to the unit itself is ignored.
  const others = (units: readonly string[]): readonly string[] => units.filter((name) => !found.names.includes(name))
  // A slice requires its parent, unless that is the root.
  const parent = parentSliceOf(found.id) ?? '-.slice'
  const evaluation = evaluateUnitSources({
    ...sources,
    linkMessages: [...wants.messages, ...requires.messages],
    dropIns: dropIns.map((path) => readDropIn(tree, path)),
  })
  return ok({
    loadState: evaluation.loadState,
    id: found.id,
    names: found.names,
    fragment: main?.path,
    dropIns,
    ...dependenciesOf(files, evaluation, others(wants.units), [
      ...others(requires.units),
      ...(evaluation.loadState === 'loaded' && parent !== '-.slice' ? [parent] : []),
    ]),
    messages: messagesOf(evaluation),
    evaluation,
  })
}

type File = SystemdFile & { readonly path: string }

/** Reads a main file. Undefined for a dangling symlink or a non-file; a mask reads as empty text. */
function readMain(tree: UnitTree, path: string): File | undefined {
  const node = tree.follow(path)
  if (isMask(node)) return { path, text: '' }
  return node?.kind === 'file' ? { path, text: node.content } : undefined
}

/** An unreadable drop-in counts as empty: it still hides files of the same name in lower directories. */
const readDropIn = (tree: UnitTree, path: string): File => readMain(tree, path) ?? { path, text: '' }

function notFound(name: string, { messages }: UnitFileIndex, fragment: string | undefined): LoadedUnit {
  const text = `${name}: Failed to open ${fragment}: No such file or directory`
  const unreadable: UnitMessage[] = fragment === undefined ? [] : [{ kind: 'bad-link', priority: 'notice', text }]
  return {
    loadState: 'not-found',
    id: name,
    names: [name],
    dropIns: [],
    wants: [],
    requires: [],
    messages: [...messages.flatMap(({ unit, ...message }) => (unit === name ? [message] : [])), ...unreadable],
  }
}

/** Messages about the whole unit name the unit; messages about a line name its file. */
const messagesOf = ({ messages, unitName }: UnitEvaluation): readonly UnitMessage[] =>
  messages.map(({ unit = unitName, ...message }) =>
    message.line === undefined ? { ...message, text: `${unit}: ${message.text}` } : message,
  )

/** The `Wants=` and `Requires=` dependencies, with aliases resolved to primary names. */
function dependenciesOf(
  files: UnitFileIndex,
  { dependencies }: UnitEvaluation,
  wantedByLink: readonly string[],
  requiredByLink: readonly string[],
): Pick<LoadedUnit, 'wants' | 'requires'> {
  const merged = (key: string, links: readonly string[]): readonly string[] => {
    const names = [...(dependencies.get(key) ?? []), ...links].map((name) => {
      const parts = unitNameParts(name)
      return parts === undefined ? name : findUnit(files, parts).id
    })
    return [...new Set(names)].sort(compareBytes)
  }
  return { wants: merged('Wants', wantedByLink), requires: merged('Requires', requiredByLink) }
}
