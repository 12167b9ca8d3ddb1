/** Expands `%n`, `%N`, `%p` and `%i` in the path of a file beside a unit. The text keeps them, for systemd to expand. */
import { expandFleetSpecifiers, parseFleetName } from '@cluster/unit-file/internal'
import type { SourceTree } from './source-tree.ts'

/** The instances of a template whose files are shipped. */
export type ShippedInstances = {
  /** These are known to run, so their files must exist. */
  readonly required: readonly string[]
  /** Matches those that may be added later. Their files come along if the directory has them. */
  readonly optional?: RegExp | undefined
}

/** Stands for the instance while a pattern is made. No file name has it. */
const anyInstance = '\0'

/** The paths that a unit means by `path`. If that depends on an instance and there is none, the path as it is. */
export function expandUnitPath(
  tree: SourceTree,
  unit: string,
  path: string,
  { required, optional }: ShippedInstances,
): readonly string[] {
  const isTemplate = parseFleetName(unit)?.isTemplate === true
  const pattern = expandFleetSpecifiers(isTemplate ? unit.replace('@.', `@${anyInstance}.`) : unit, path)
  if (!pattern.includes(anyInstance)) return [pattern]
  const pathOf = (instance: string): string => pattern.replaceAll(anyInstance, () => instance)
  const [, parent = '', before = '', after = ''] = /^(?:([^\0]*)\/)?([^\0/]*)\0([^\0/]*)/.exec(pattern) ?? []
  const directory = tree.get(parent.replace(/^\.(?:\/|$)/, ''))
  const present = (directory?.kind === 'directory' ? directory.names : [])
    .filter((name) => name.startsWith(before) && name.endsWith(after) && !name.startsWith('.'))
    .map((name) => name.slice(before.length, name.length - after.length))
    .filter((instance) => optional?.test(instance) && tree.get(pathOf(instance).replace(/^\.\//, '')) !== undefined)
  const instances = [...new Set([...required, ...present])].sort()
  return instances.length === 0 ? [path] : instances.map(pathOf)
}
