/** Finds a unit's drop-ins and `.wants/` symlinks, in systemd's order. docs/rules/unit-files.md §7.3, §7.4. */

import { baseName } from '../names/path-text.ts'
import { parseUnitName, templateOf, tryInstantiate, unitNameParts, unitTypes } from '../names/unit-name.ts'
import { compareBytes } from '../syntax/byte-text.ts'
import type { UnitMessage } from '../values/unit-message.ts'
import type { UnitSearchPath } from './unit-search-path.ts'
import { isMask, type UnitTree } from './unit-tree.ts'

/** The names of a unit, its main one first. */
export type UnitIdAndAliases = { readonly id: string; readonly names: readonly string[] }

/**
 * The paths of a unit's drop-ins in the order in which they apply: by file name, regardless of directory. For equal
 * file names only one counts: the unit's own name beats aliases, a higher directory beats a lower one, and the type's
 * directory (`service.d`) comes last. Masks are listed too; they hide other files and set nothing.
 */
export const findDropIns = (tree: UnitTree, path: UnitSearchPath, unit: UnitIdAndAliases): readonly string[] =>
  findEntries(tree, path, unit, '.d', '.conf')

/** The units linked from a unit's `.wants/` or `.requires/` directories, sorted, and warnings about invalid entries. */
export function findDependencyLinks(
  tree: UnitTree,
  path: UnitSearchPath,
  unit: UnitIdAndAliases,
  kind: 'wants' | 'requires',
) {
  const units = new Set<string>()
  const messages: UnitMessage[] = []
  const verb = kind === 'wants' ? 'Wants' : 'Requires'
  const warn = (text: string): void =>
    void messages.push({ kind: 'bad-link', priority: 'warning', text: `${verb} ${text}` })
  const { instance = '', prefix = '' } = unitNameParts(unit.id) ?? {}
  for (const link of findEntries(tree, path, unit, `.${kind}`, '')) {
    const name = baseName(link)
    if (isMask(tree.follow(link))) continue
    const node = tree.look(link)
    const entry = parseUnitName(name)
    if (node?.kind !== 'link') warn(`dependency dropin ${link} is not a symlink, ignoring.`)
    else if (!entry.ok) warn(`dependency dropin ${link} is not a valid unit name, ignoring.`)
    else {
      if (!isValidDependencySymlink(name, baseName(node.target), instance !== '')) {
        warn(`dependency dropin ${link} target ${node.target} has different name`)
      }
      const dependency = entry.value.kind === 'template' ? tryInstantiate(name, instance || prefix) : name
      if (dependency !== undefined) units.add(dependency)
    }
  }
  return { units: [...units].sort(compareBytes), messages }
}

/**
 * Whether systemd accepts a symlink `name` to `target` without a warning: the same name, the instance's template, or
 * the same template if the instance is propagated.
 */
function isValidDependencySymlink(name: string, target: string, handsOnInstance: boolean): boolean {
  const [link, file] = [parseUnitName(name), parseUnitName(target)]
  if (!link.ok) return false
  if (link.value.kind !== 'template' && name === target) return true
  if (!file.ok || file.value.kind !== 'template' || templateOf(name) !== target) return false
  return link.value.kind === 'instance' || handsOnInstance
}

function findEntries(
  tree: UnitTree,
  { directories }: UnitSearchPath,
  { id, names }: UnitIdAndAliases,
  suffix: string,
  fileSuffix: string,
): readonly string[] {
  const type = id.slice(id.lastIndexOf('.') + 1)
  const others = names.filter((name) => name !== id)
  const folders = [id, ...others, type].flatMap((name) => {
    const levels = levelsOf(name)
    return directories.flatMap((folder) =>
      levels.flatMap((level) => tree.realPath(`${folder}/${level}${suffix}`) ?? []),
    )
  })
  // For equal file names, the first directory wins.
  const found = new Map<string, string>()
  for (const folder of folders) {
    for (const file of tree.list(folder)) {
      if (file.endsWith(fileSuffix) && !isHiddenOrBackupFile(file) && !found.has(file))
        found.set(file, `${folder}/${file}`)
    }
  }
  return [...found].sort(([one], [other]) => compareBytes(one, other)).map(([, path]) => path)
}

/**
 * The names whose drop-in directories apply to a unit, in systemd's order: the name, its template and the template's
 * prefixes, then the name truncated after each dash, longest first, each with its template.
 */
function levelsOf(name: string): readonly string[] {
  if (unitTypes.some((type) => type === name)) return [name]
  const parts = parseUnitName(name)
  if (!parts.ok) return []
  const { kind, prefix, instance, type } = parts.value
  const template = kind === 'instance' ? templateOf(name) : undefined
  const cut = cutPrefix(prefix)
  const levels = [name, ...(template === undefined ? [] : levelsOf(template))]
  // Truncating a template gives a plain name: `a-b@.service` uses `a-.service.d`.
  if (cut !== undefined) levels.push(...levelsOf(kind === 'instance' ? `${cut}@${instance}.${type}` : `${cut}.${type}`))
  return [...new Set(levels)]
}

/** The prefix up to and including its last dash. One trailing dash is skipped, and a leading dash does not count. */
const cutPrefix = (prefix: string): string | undefined => /^(.+-)[^-]*.$/.exec(prefix)?.[1]

const backupSuffixes =
  /\.(rpmnew|rpmsave|rpmorig|dpkg-(old|new|tmp|dist|bak|backup|remove)|ucf-(new|old|dist)|swp|bak|old|new)$/

/** Whether systemd skips this file name: hidden files, and backups made by editors and package managers. */
const isHiddenOrBackupFile = (name: string): boolean =>
  name.startsWith('.') ||
  name.endsWith('~') ||
  backupSuffixes.test(name) ||
  ['lost+found', 'aquota.user', 'aquota.group'].includes(name)
