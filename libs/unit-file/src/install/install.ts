/**
 * Simulates `systemctl enable`, `link`, `mask` and `is-enabled` on an in-memory file tree. Nothing is written; the
 * functions return the symlinks to create. Rules: systemd 252, docs/rules/unit-files.md §8.
 */

import { type Err, err, ok, type Result } from '@cluster/prelude'
import { escapeBusLabel } from '../names/escape.ts'
import { baseName, isPathLengthValid, parentPath, simplifyPath } from '../names/path-text.ts'
import { placeholderSpecifierContext, type SpecifierContext } from '../names/specifiers.ts'
import {
  isLoadableName,
  mangleUnitName,
  mangleWarnings,
  parseUnitName,
  templateOf,
  unitNameParts,
  withInstanceFrom,
} from '../names/unit-name.ts'
import { compareBytes } from '../syntax/byte-text.ts'
import { wordSet } from '../syntax/words.ts'
import { isHiddenOrBackupFile, isValidDependencySymlink } from '../systemd/drop-ins.ts'
import { validateAlias } from '../systemd/find-unit.ts'
import { loadUnit } from '../systemd/load-unit.ts'
import { systemSearchPath, type UnitSearchPath } from '../systemd/unit-search-path.ts'
import type { UnitTree } from '../systemd/unit-tree.ts'
import { errnoText, type InstallFailure, installFailureMessage } from './install-failure.ts'
import {
  expandInstallWord,
  hasUnitFile,
  type InstallContext,
  type InstallInfo,
  locateUnit,
  lookupOnlyState,
  nameWithDefaultInstance,
  resolveInstallInfo,
  resolveNamedUnit,
} from './install-info.ts'

/** Options for enabling, linking and masking. */
export type InstallOptions = {
  /** The values of specifiers in `[Install]`. Default: `placeholderSpecifierContext`. */
  readonly specifiers?: SpecifierContext | undefined
  /** Default: the system manager's search path. */
  readonly searchPath?: UnitSearchPath | undefined
  /** `runtime` creates the symlinks under /run, like `--runtime`, so that a reboot removes them. */
  readonly lifetime?: 'permanent' | 'runtime' | undefined
}

/** A symlink at `path` whose target is `to`. */
export type UnitLink = { readonly path: string; readonly to: string }

/** The result of an install operation: exit status, symlinks to create and remove, and messages. */
export type InstallOutcome = {
  readonly exit: 0 | 1
  /** The symlinks to create or replace, sorted by path. Also set after a partial failure. */
  readonly links: readonly UnitLink[]
  /** systemctl's output, without the lines about created symlinks and about `absentUnits`. */
  readonly messages: readonly string[]
  /** The `WantedBy=` and `RequiredBy=` units that have no unit file. systemctl warns about them. */
  readonly absentUnits: readonly string[]
}

/** The states that `systemctl is-enabled` prints. */
export type UnitFileState =
  | 'enabled'
  | 'enabled-runtime'
  | 'linked'
  | 'linked-runtime'
  | 'alias'
  | 'masked'
  | 'masked-runtime'
  | 'static'
  | 'indirect'
  | 'disabled'
  | 'generated'
  | 'transient'
  | 'not-found'

/** The exit status and output of `systemctl is-enabled`. */
export type IsEnabledResult = {
  /** 0 if at least one unit is enabled. As in systemctl, `static`, `alias`, `indirect` and `generated` count too. */
  readonly exit: 0 | 1
  /** One state per name, in order. The list ends at the first name without a unit file. */
  readonly states: readonly UnitFileState[]
  readonly messages: readonly string[]
}

/**
 * `systemctl enable NAME…`: the links that `[Install]` of these units asks for.
 *
 * @param names command line arguments: unit names, or absolute paths of files outside of the search path
 */
export function enableUnits(tree: UnitTree, names: readonly string[], options: InstallOptions = {}): InstallOutcome {
  const run = createRun(tree, options)
  const typed = readNames(run, names, 'to enable')
  if (!typed.ok) return refused(run, typed.error)
  const unfit = lookAtServices(run, typed.value)
  if (unfit.length > 0) return refused(run, ...unfit)
  for (const name of typed.value) {
    const failure = discover(run, name)
    if (failure !== undefined) return refused(run, `Failed to enable unit: ${failure}`)
  }
  let rules = 0
  let failed = false
  // The map grows during the loop, by the targets of aliases and the units in Also=.
  for (const info of run.infos.values()) {
    const found = resolveInstallInfo(run, info, 'vendor-only')
    if (!found.ok && info.isAuxiliary) run.messages.push(`Failed to enable auxiliary unit ${info.name}, ignoring.`)
    else if (!found.ok) {
      note(run, found.error, info.name)
      failed = true
      break
    } else if (info.mode === 'masked') {
      run.messages.push(`Unit ${info.path} is masked, ignoring.`)
      if (!failed) rules++
    } else if (info.mode === 'regular') {
      const applied = apply(run, info)
      if (!applied.ok) failed = true
      else if (!failed) rules += applied.value
    }
  }
  const happened = run.links.size + run.messages.length - run.remarksSaid + run.absentUnits.size > 0
  const [failure] = run.failures
  // As in systemd, an earlier success hides a later failure, as long as the operation as a whole succeeds.
  if (failed || (failure !== undefined && !happened)) {
    return refused(run, `Failed to enable unit: ${failure ?? errnoText('invalid')}`)
  }
  if (rules === 0) run.messages.push(nothingToInstall)
  return outcome(run, 0)
}

/** `systemctl link PATH…`: links unit files from outside the search path into it. */
export function linkUnits(tree: UnitTree, paths: readonly string[], options: InstallOptions = {}): InstallOutcome {
  const run = createRun(tree, options)
  const typed = readNames(run, paths, 'to link')
  if (!typed.ok) return refused(run, typed.error)
  const relative = typed.value.find((path) => !path.startsWith('/'))
  if (relative !== undefined) {
    const hint = `If you intended to link a file in the current directory, try ./${relative} instead.`
    return refused(run, 'Link argument must contain at least one directory separator.', hint)
  }
  for (const path of typed.value) {
    const failure = linkFailure(run, path)
    if (failure !== undefined) return refused(run, `Failed to link unit: ${installFailureMessage(failure, path)}`)
  }
  for (const path of new Set(typed.value)) {
    if (!isInDirectories(run, path)) link(run, `${run.directory}/${baseName(path)}`, path, 'kept')
  }
  return ended(run, 'link')
}

function linkFailure({ tree, searchPath: { directories } }: Run, path: string): InstallFailure | undefined {
  if (!parseUnitName(baseName(path)).ok) return 'bad-name'
  const node = tree.look(path)
  if (node === undefined) return 'missing'
  if (node.kind === 'link') return 'alias-or-link'
  if (node.kind === 'directory') return 'directory'
  const simple = simplifyPath(path)
  if (directories.includes(parentPath(simple))) return undefined
  return directories.some((directory) => simple.startsWith(`${directory}/`)) ? 'unit-directory' : undefined
}

/** `systemctl mask NAME…`: links to `/dev/null`, so that the units cannot be started in any way. */
export function maskUnits(tree: UnitTree, names: readonly string[], options: InstallOptions = {}): InstallOutcome {
  const run = createRun(tree, options)
  const typed = readNames(run, names, 'to mask')
  if (!typed.ok) return refused(run, typed.error)
  for (const name of typed.value) {
    const parts = unitNameParts(name)
    // systemctl looks up each non-template name over D-Bus first, which fails for a name that systemd cannot load.
    if (parts === undefined || !(parts.kind === 'template' || isLoadableName(parts))) {
      const reason = parts
        ? `Unknown object '/org/freedesktop/systemd1/unit/${escapeBusLabel(name)}'.`
        : `Unit name ${name} is neither a valid invocation ID nor unit name.`
      return { ...outcome(run, 1), messages: [...run.messages, `Failed to get properties: ${reason}`] }
    }
    if (!isKnownUnit(run, name)) run.messages.push(`Unit ${name} does not exist, proceeding anyway.`)
  }
  for (const name of typed.value) link(run, `${run.directory}/${name}`, '/dev/null', 'kept')
  return ended(run, 'mask')
}

/** Whether systemd would find a unit file for this name. */
function isKnownUnit(run: Run, name: string): boolean {
  const { tree, searchPath, machine } = run
  if (templateOf(name) === name) {
    return searchPath.directories.some((directory) => tree.follow(`${directory}/${name}`) !== undefined)
  }
  const loaded = loadUnit(tree, name, { specifiers: machine, searchPath })
  return loaded.ok && loaded.value.loadState !== 'not-found'
}

/** `systemctl is-enabled NAME…`. */
export function unitFileStates(
  tree: UnitTree,
  names: readonly string[],
  options: InstallOptions = {},
): IsEnabledResult {
  const remarks = createRun(tree, options)
  const typed = readNames(remarks, names, 'to check')
  if (!typed.ok) return { exit: 1, states: [], messages: [...remarks.messages, typed.error] }
  const unfit = lookAtServices(remarks, typed.value)
  if (unfit.length > 0) return { exit: 1, states: [], messages: [...remarks.messages, ...unfit] }
  const states: UnitFileState[] = []
  for (const name of typed.value) {
    const run = createRun(tree, options)
    const found = name.startsWith('/') ? err('invalid' as const) : resolveNamedUnit(run, name, 'all')
    if (!found.ok) {
      const message = `Failed to get unit file state for ${name}: ${errnoText(found.error)}`
      return { exit: 1, states, messages: [...remarks.messages, message] }
    }
    states.push(stateOf(run, name, found.value))
  }
  const isOn = states.some((state) => onStates.has(state))
  return { exit: isOn ? 0 : 1, states, messages: remarks.messages }
}

/** The states for which `systemctl is-enabled` exits with 0. */
const onStates = wordSet('enabled enabled-runtime static alias indirect generated')

const nothingToInstall =
  'The unit files have no installation config (WantedBy=, RequiredBy=, Also= or Alias= in [Install], DefaultInstance= in a template), so there is nothing to enable.'

type Run = InstallContext & {
  /** The directory in which symlinks are created. */
  readonly directory: string
  readonly links: Map<string, string>
  readonly messages: string[]
  /** How many of `messages` systemctl printed itself before calling systemd. They are kept if the call fails. */
  remarksSaid: number
  /** Failure messages. systemctl shows only the first. */
  readonly failures: string[]
  readonly absentUnits: Set<string>
}

function createRun(tree: UnitTree, options: InstallOptions): Run {
  const { specifiers = placeholderSpecifierContext, searchPath = systemSearchPath, lifetime = 'permanent' } = options
  return {
    tree,
    machine: specifiers,
    depth: 'contents',
    remarks: [],
    searchPath,
    infos: new Map(),
    directory: lifetime === 'runtime' ? searchPath.runtimeDirectory : searchPath.configDirectory,
    links: new Map(),
    messages: [],
    remarksSaid: 0,
    failures: [],
    absentUnits: new Set(),
  }
}

const outcome = ({ links, messages, absentUnits }: Run, exit: 0 | 1): InstallOutcome => ({
  exit,
  links: [...links].map(([path, to]) => ({ path, to })).sort((one, other) => compareBytes(one.path, other.path)),
  messages,
  absentUnits: [...absentUnits],
})

/** A failed result. Keeps only systemctl's own messages: on failure, PID 1 returns its first error and no warnings. */
const refused = (run: Run, ...reasons: readonly string[]): InstallOutcome => ({
  ...outcome(run, 1),
  messages: [...run.messages.slice(0, run.remarksSaid), ...reasons],
})

function ended(run: Run, verb: string): InstallOutcome {
  const [failure] = run.failures
  if (failure === undefined) return outcome(run, 0)
  return { ...outcome(run, 1), messages: [...run.messages, `Failed to ${verb} unit: ${failure}`] }
}

/** Mangles the arguments into unit names and absolute paths, and records a message for each changed name. */
function readNames(run: Run, names: readonly string[], operation: string): Result<readonly string[], string> {
  const read: string[] = []
  for (const typed of names) {
    if (typed.includes('/')) {
      read.push(typed.startsWith('/') ? typed : `/${typed}`)
      continue
    }
    run.messages.push(...mangleWarnings(typed, operation))
    run.remarksSaid = run.messages.length
    const name = mangleUnitName(typed)
    if (!name.ok) return err(`Failed to mangle unit name or path '${typed}': ${errnoText('invalid')}`)
    read.push(name.value)
  }
  return ok(read)
}

/**
 * systemctl's own messages about services. Before it calls the manager, it checks whether they exist, in order to fall
 * back to SysV init scripts.
 */
function lookAtServices(run: Run, names: readonly string[]): readonly string[] {
  for (const name of names.filter((typed) => typed.endsWith('.service') && !typed.startsWith('/'))) {
    const places = lookupOnlyState(run)
    const found = resolveNamedUnit(places, name, 'vendor-only')
    if (found.ok || found.error === 'missing' || found.error === 'alias-or-link') continue
    return [...places.remarks, `Failed to look up unit file state: ${errnoText(found.error)}`]
  }
  return []
}

/** Records a failure with systemd's message about `subject`, a unit name or path. */
const note = (run: Run, failure: InstallFailure, subject: string): Err<'failed'> =>
  fail(run, installFailureMessage(failure, subject))

function fail(run: Run, message: string): Err<'failed'> {
  run.failures.push(message)
  return err('failed')
}

/** Registers a requested unit. Returns an error message if it cannot be enabled at all. */
function discover(run: Run, nameOrPath: string): string | undefined {
  const found = resolveNamedUnit(run, nameOrPath, 'all')
  if (!found.ok) return installFailureMessage(found.error, nameOrPath)
  const { mode, path = '' } = found.value
  if (mode === 'masked') return installFailureMessage('masked', path)
  const { generatorDirectories, transientDirectory } = run.searchPath
  const isMade = [...generatorDirectories, transientDirectory].includes(parentPath(path))
  return isMade ? installFailureMessage('generated', path) : undefined
}

const isInDirectories = ({ searchPath: { directories } }: Run, path: string): boolean =>
  directories.includes(parentPath(simplifyPath(path)))

/** The number of symlinks that a unit requests, or a failure. */
type Applied = Result<number, 'failed'>

/** Creates a unit's symlinks: to the file itself if it is outside the search path, then aliases, wants and requires. */
function apply(run: Run, info: InstallInfo): Applied {
  const path = info.path ?? ''
  if (!isInDirectories(run, path) && !link(run, `${run.directory}/${info.name}`, path, 'kept').ok) return err('failed')
  const results = [
    applyAliases(run, info, path),
    applyDependencies(run, info, 'wants'),
    applyDependencies(run, info, 'requires'),
  ]
  // Of the `Alias=`, `WantedBy=` and `RequiredBy=` results, the first that fails or requests a symlink is returned.
  return results.find((result) => !result.ok || result.value > 0) ?? ok(0)
}

function applyAliases(run: Run, info: InstallInfo, path: string): Applied {
  let count = 0
  let failed = false
  for (const word of info.aliases) {
    const alias = expandInstallWord(run, info, word)
    const verified = alias.ok ? verifyAlias(run, alias.value, info) : note(run, alias.error, word)
    if (verified.ok && verified.value === undefined) continue
    if (verified.ok && link(run, `${run.directory}/${verified.value}`, path, 'kept').ok) count = 1
    else failed = true
  }
  return failed ? err('failed') : ok(count)
}

function applyDependencies(run: Run, info: InstallInfo, suffix: 'wants' | 'requires'): Applied {
  const words = suffix === 'wants' ? info.wantedBy : info.requiredBy
  if (words.length === 0) return ok(0)
  const name = nameWithDefaultInstance(info)
  if (info.defaultInstance !== undefined) {
    const instance = name === info.name ? err('invalid' as const) : locateUnit(run, name)
    if (!instance.ok) return fail(run, errnoText(instance.error))
    if (instance.value.mode === 'masked') return note(run, 'masked', instance.value.path ?? '')
  }
  const failuresBefore = run.failures.length
  for (const word of words) {
    const wanting = expandInstallWord(run, info, word)
    const kind = wanting.ok ? unitNameParts(wanting.value)?.kind : undefined
    if (!wanting.ok) note(run, wanting.error, word)
    else if (kind === undefined) note(run, 'bad-name', wanting.value)
    else if (kind === 'plain' && templateOf(name) === name) note(run, 'no-template', wanting.value)
    else {
      link(run, `${run.directory}/${wanting.value}.${suffix}/${name}`, info.path ?? '', 'replaced')
      if (!hasUnitFile(run, wanting.value)) run.absentUnits.add(wanting.value)
    }
  }
  return run.failures.length > failuresBefore ? err('failed') : ok(1)
}

/** The alias with the unit's instance filled in; undefined if the alias is the unit's own name. */
function verifyAlias(run: Run, alias: string, { name }: InstallInfo): Result<string | undefined, 'failed'> {
  const cannot = (shown: string) => fail(run, `Cannot alias ${name} as ${simplifyPath(shown)}.`)
  const slash = alias.lastIndexOf('/')
  if (slash !== -1) {
    // A legacy form of WantedBy=: an alias inside another unit's `.wants/` directory.
    const wanting = parseUnitName(/^(.+)\.(?:wants|requires)\/*$/.exec(alias.slice(0, slash))?.[1] ?? '')
    if (!wanting.ok) return note(run, 'bad-reference', alias)
    const fits = isValidDependencySymlink(alias.slice(slash + 1), name, wanting.value.kind === 'template')
    return fits ? ok(alias) : cannot(alias)
  }
  const filled = withInstanceFrom(alias, name)
  const refusal = validateAlias(filled, name)
  if (refusal?.kind === 'circle') return ok(undefined)
  return refusal === undefined ? ok(filled) : cannot(filled)
}

/** Records a symlink to create unless it exists. Fails if another file is in the way. */
function link(run: Run, path: string, to: string, existing: 'kept' | 'replaced'): Result<void, 'failed'> {
  if (!isPathLengthValid(path)) return note(run, 'too-long', path)
  const node = run.tree.look(path)
  const target = run.links.get(path) ?? (node?.kind === 'link' ? node.target : undefined)
  if (target === undefined && node !== undefined) return note(run, 'exists', path)
  if (target !== undefined) {
    if (isEquivalent(run, path, target, to)) return ok(undefined)
    if (existing === 'kept')
      return fail(run, `File ${path} already exists and is a symlink to ${simplifyPath(target)}.`)
    run.messages.push(`Removed "${path}".`)
  }
  run.links.set(path, to)
  return ok(undefined)
}

/** Whether two symlink targets are equivalent: the same file, or files of the same name in the search path. */
function isEquivalent({ tree, searchPath: { directories } }: Run, path: string, target: string, to: string): boolean {
  const absolute = target.startsWith('/') ? target : `${parentPath(path)}/${target}`
  if (simplifyPath(absolute) === simplifyPath(to)) return true
  if (tree.follow(to) !== undefined && tree.realPath(absolute) === tree.realPath(to)) return true
  const isUnitFile = (file: string): boolean =>
    directories.some((directory) => simplifyPath(file).startsWith(`${directory}/`))
  return baseName(absolute) === baseName(to) && isUnitFile(absolute) && isUnitFile(to)
}

function stateOf(run: Run, name: string, info: InstallInfo): UnitFileState {
  const path = info.path ?? ''
  const directory = parentPath(path)
  const { generatorDirectories, transientDirectory } = run.searchPath
  if (info.mode === 'masked') return isRuntime(run, directory) ? 'masked-runtime' : 'masked'
  if (unitNameParts(info.name)?.kind !== 'instance' && baseName(path) !== name) return 'alias'
  if (generatorDirectories.includes(directory)) return 'generated'
  if (directory === transientDirectory) return 'transient'
  const known = new Set([info.name, ...info.aliases, nameWithDefaultInstance(info)])
  const enabled = stateByLinks(run, info, (link) => known.has(link))
  if (enabled !== undefined) return enabled
  // A symlink under a name that [Install] does not mention means that an administrator enabled the unit manually.
  if (stateByLinks(run, info, () => true) !== undefined) return 'indirect'
  if (info.aliases.length + info.wantedBy.length + info.requiredBy.length > 0) return 'disabled'
  return info.also.length > 0 ? 'indirect' : 'static'
}

const isRuntime = ({ searchPath: { runtimeDirectories } }: Run, directory: string): boolean =>
  directory.startsWith('/run/') || runtimeDirectories.includes(directory)

function stateByLinks(
  run: Run,
  { name, path = '' }: InstallInfo,
  counts: (linkName: string) => boolean,
): UnitFileState | undefined {
  const { directories, configDirectory } = run.searchPath
  let best: UnitFileState | undefined
  let elsewhere = false
  let linked: UnitFileState | undefined
  let isBelowFile = false
  for (const directory of directories) {
    const links = linksTo(run.tree, directory, name, isBelowFile)
    if (links.names.some(counts)) {
      if (directory === configDirectory) return 'enabled'
      if (isRuntime(run, directory)) best = 'enabled-runtime'
      else elsewhere = true
    } else if (links.sameName) {
      if (directory === configDirectory) linked = 'linked'
      else if (isRuntime(run, directory)) linked ??= 'linked-runtime'
    }
    // In directories of lower priority than the unit's file, a symlink with its own name no longer counts.
    if (path.startsWith(`${directory}/`)) isBelowFile = true
  }
  if (best !== undefined) return best
  return elsewhere && unitNameParts(name)?.kind === 'instance' ? 'static' : linked
}

/** The symlinks in a unit directory that enable the unit or are aliases of it. */
function linksTo(tree: UnitTree, directory: string, name: string, isBelowFile: boolean) {
  const names: string[] = []
  let sameName = false
  for (const entry of tree.list(directory).filter((file) => !isHiddenOrBackupFile(file))) {
    const path = `${directory}/${entry}`
    const node = tree.look(path)
    if (node?.kind === 'directory' && /\.(wants|requires)$/.test(entry)) {
      const links = tree
        .list(path)
        .filter((file) => !isHiddenOrBackupFile(file) && tree.look(`${path}/${file}`)?.kind === 'link')
      // A template counts as enabled if one of its instances is.
      names.push(...links.filter((file) => file === name || templateOf(file) === name))
    } else if (node?.kind === 'link') {
      const leadsToIt = baseName(node.target) === name
      const isNamedSo = entry === name && !isBelowFile
      if (leadsToIt && isNamedSo) sameName = true
      else if (leadsToIt || isNamedSo) names.push(entry)
    }
  }
  return { names, sameName }
}
