/** Finds a unit's main file and its aliases on the search path. docs/rules/unit-files.md §5 (aliases), §7.2. */

import { err, getOrCreate, ok, type Result } from '@cluster/prelude'
import { baseName } from '../names/path-text.ts'
import {
  instantiableTypes,
  parseUnitName,
  templateOf,
  tryInstantiate,
  type UnitNameParts,
  withInstanceFrom,
} from '../names/unit-name.ts'
import type { UnitMessage } from '../values/unit-message.ts'
import type { UnitSearchPath } from './unit-search-path.ts'
import { isMask, type UnitTree } from './unit-tree.ts'

/** An index of all unit files in a tree by name. Build it once to load many units. */
export type UnitFileIndex = {
  /** Name → path of its file, or the name it is an alias of. */
  readonly targets: ReadonlyMap<string, string>
  /** Main name → all names that lead to it. */
  readonly aliases: ReadonlyMap<string, readonly string[]>
  /** Links that cannot be aliases, with the reason. */
  readonly messages: readonly UnitMessage[]
}

/** The main file and the names of a unit. */
export type FoundUnit = {
  /** The path of the main file, which may be a mask; absent if none was found. */
  readonly fragment?: string
  /** The primary name: the name of the main file, with the instance filled in. */
  readonly id: string
  /** All names and aliases, sorted, including `id` and the requested name. */
  readonly names: readonly string[]
}

const aliasHopsMax = 8
/** The types of units that can have aliases. */
const aliasableTypes: ReadonlySet<string> = new Set(['service', 'socket', 'target', 'device', 'timer', 'path'])

/** Lists the unit files on the search path. If several directories have a name, the highest-priority one wins. */
export function indexUnitFiles(tree: UnitTree, { directories }: UnitSearchPath): UnitFileIndex {
  const targets = new Map<string, string>()
  const messages: UnitMessage[] = []
  for (const directory of directories) {
    for (const name of tree.list(directory)) {
      if (targets.has(name) || !parseUnitName(name).ok) continue
      const path = `${directory}/${name}`
      const node = tree.look(path)
      if (node?.kind === 'file') targets.set(name, path)
      if (node?.kind !== 'link') continue
      const target = tree.realParentPath(node.target.startsWith('/') ? node.target : `${directory}/${node.target}`)
      if (target === undefined) continue
      // A link into the search path is an alias. Any other link is the file of a unit with the link's name.
      if (!directories.some((unitDirectory) => target.startsWith(`${unitDirectory}/`))) {
        targets.set(name, path)
        continue
      }
      const aliased = baseName(target)
      const refusal = validateAlias(name, aliased)
      if (refusal !== undefined) messages.push({ kind: 'bad-link', priority: 'notice', text: refusal, unit: name })
      else if (aliased !== name) targets.set(name, aliased)
    }
  }
  return { targets, aliases: aliasesOf(tree, targets), messages }
}

/** Returns systemd's message on why `name` cannot be an alias of `target`, or undefined if it can. */
function validateAlias(name: string, target: string): string | undefined {
  const from = parseUnitName(name)
  if (!from.ok) return `${name}: not a valid unit name "${name}": Invalid argument`
  const { kind, type, instance } = from.value
  if (!aliasableTypes.has(type)) return `${name}: symlinks are not allowed for units of this type, rejecting.`
  if (kind !== 'plain' && !instantiableTypes.has(type))
    return `${name}: templates not allowed for ${type} units, rejecting.`
  const to = parseUnitName(target)
  if (!to.ok) return `${name} points to "${target}" which is not a valid unit name: Invalid argument`
  if (to.value.kind !== kind && !(kind === 'instance' && to.value.kind === 'template')) {
    return `${name}: symlink target name type "${target}" does not match source, rejecting.`
  }
  if (to.value.kind === 'instance' && to.value.instance !== instance) {
    return `${name}: unit symlink target "${target}" instance name doesn't match, rejecting.`
  }
  if (to.value.type !== type) return `${name}: symlink target "${target}" has incompatible suffix, rejecting.`
  return undefined
}

/** Follows aliases to the path of a file. An alias of an instance that has no file leads on to its template. */
function lookUp(targets: ReadonlyMap<string, string>, name: string): Result<string, 'missing' | 'loop'> {
  let current = name
  for (let hops = 0; hops < aliasHopsMax; hops++) {
    const target = targets.get(current) ?? (hops === 0 ? undefined : targets.get(templateOf(current) ?? ''))
    if (target === undefined) return err('missing')
    if (target.startsWith('/')) return ok(target)
    current = target
  }
  return err('loop')
}

function aliasesOf(tree: UnitTree, targets: ReadonlyMap<string, string>): ReadonlyMap<string, readonly string[]> {
  const aliases = new Map<string, string[]>()
  for (const name of targets.keys()) {
    const found = lookUp(targets, name)
    if (!found.ok) continue
    const node = tree.follow(found.value)
    if (node === undefined || isMask(node)) continue
    const main = mainNameOf(baseName(found.value), name)
    if (main !== undefined) getOrCreate(aliases, main, () => []).push(name)
  }
  return aliases
}

/** The main file and the names of a unit. `unit` is plain or an instance. */
export function findUnit({ targets, aliases }: UnitFileIndex, unit: UnitNameParts): FoundUnit {
  const own = lookUp(targets, unit.name)
  const usesTemplate = !own.ok && own.error === 'missing' && unit.kind === 'instance'
  const found = usesTemplate ? lookUp(targets, templateOf(unit.name) ?? '') : own
  if (!found.ok) return { id: unit.name, names: [unit.name] }
  const file = baseName(found.value)
  const main = mainNameOf(file, unit.name) ?? unit.name
  const ownAliases = (aliases.get(unit.name) ?? []).map((alias) => withInstanceFrom(alias, unit.name))
  const known = new Set([unit.name, file, ...ownAliases])
  for (const alias of aliases.get(file) ?? []) {
    const name = withInstanceFrom(alias, unit.name)
    // An instance of an aliased template counts as an alias only if it has no unit file of its own.
    const other = name === alias ? undefined : lookUp(targets, name)
    if (!other?.ok || baseName(other.value) === file) known.add(name)
  }
  // The name derived from the template is the instance's primary name only if it is a known alias: not if the
  // template is masked or the instance has its own file.
  const names = new Set([...known].map((name) => withInstanceFrom(name, unit.name)))
  return { fragment: found.value, id: known.has(main) ? main : unit.name, names: [...names].sort() }
}

/** The unit name that `file` provides for `name`: a template gets its instance. Undefined if that is invalid. */
function mainNameOf(file: string, name: string): string | undefined {
  const unit = parseUnitName(name)
  if (!unit.ok || unit.value.kind !== 'instance' || templateOf(file) !== file) return file
  return tryInstantiate(file, unit.value.instance)
}
