/** Decides which files of the project's directory travel with the units. */
import { isPathWithin } from '@cluster/prelude'
import { escapeSpecifiers, fileNameOf, holdsPrivateKey } from '@cluster/unit-file/internal'
import { type DirectoryEntry, joinPath, readBytes, textBytesMax } from '../directory.ts'
import type { Place } from '../problem.ts'
import type { Context } from './context.ts'
import type { IgnoreVerdict } from './dockerignore.ts'

export type ShippingRules = {
  readonly at: Place
  /** What to do about a file that cannot travel. */
  readonly remedy: string
  readonly bytesMax?: number
  readonly verdictOf?: (path: string) => IgnoreVerdict
  /** The paths that the user has named. They travel even if they are hidden, or ignored by git. */
  readonly named: readonly string[] | 'all'
}

const entriesMax = 15_000

/** Whether a file holds variables or secrets. Every machine can read the files of a revision, so it is never one. */
export function isWithheld({ project, secretFiles }: Context, path: string, entry: DirectoryEntry): boolean {
  const name = fileNameOf(path)
  if (secretFiles.has(path) || project.inputs.has(path)) return true
  if (/^\.env|\.env$/.test(name) && !/example|sample|template|\.dist$/.test(name)) return true
  // A link or a copy has another path. `.env.example` with the content of `.env` is one too.
  const content = readBytes(entry, textBytesMax)
  const text = content.ok ? new TextDecoder().decode(content.value) : ''
  return text !== '' && [...project.inputs.values()].includes(text)
}

/** Why other users, or other machines, must not see a file; `undefined` if they may. */
export function privacyOf(entry: DirectoryEntry): string | undefined {
  if (entry.kind !== 'file') return undefined
  if (entry.privateAt !== undefined) return 'is private'
  const content = readBytes(entry, textBytesMax)
  return content.ok && holdsPrivateKey(content.value) ? 'holds a private key' : undefined
}

/** The result of `ship`. */
export type Shipment = {
  /** The hidden names at the top of the directory, which travel only if a unit names them. */
  readonly hidden: readonly string[]
  /** The paths that stay behind, because the user has not named them. */
  readonly unnamed: readonly string[]
}

/** Files of tools, whose absence no container notices. */
const toolFile =
  /^\.(?:git(?:ignore|keep|attributes|modules|hub|lab-ci\.yml)|keep|dockerignore|editorconfig|idea|vscode|DS_Store)$/

/** Whether a path may be private, although the directory `start` travels: it is hidden, ignored by git, or a Compose file. */
function needsNaming({ project, isGitIgnored }: Context, path: string, start: string): boolean {
  const realPathOf = (each: string): string => {
    const entry = project.directory.get(each)
    return (entry && 'realPath' in entry ? entry.realPath : undefined) ?? each
  }
  // What lies in an ignored directory that the user has named is meant too.
  const isPrivate = (each: string, parent: string): boolean =>
    /^\.|^(?:docker-)?compose\b.*\.ya?ml$/.test(fileNameOf(each)) || (isGitIgnored(each) && !isGitIgnored(parent))
  const parentOf = (each: string): string => each.replace(/\/?[^/]*$/, '')
  const real = realPathOf(path)
  if (real === joinPath(realPathOf(parentOf(path)), fileNameOf(path)))
    return isPrivate(path, parentOf(path)) || isPrivate(real, parentOf(real))
  // A link counts as each directory on the way to its target.
  const top = realPathOf(start)
  const steps = real.split('/').map((_, depth, names) => names.slice(0, depth + 1).join('/'))
  return [path, ...steps.filter((each) => !isPathWithin(top, each))].some((each) => isPrivate(each, parentOf(each)))
}

/** Ships a path with all that is below it, and stops at the first entry that cannot travel. */
export function ship(
  context: Context,
  start: string,
  { at, remedy, bytesMax = Infinity, verdictOf, named }: ShippingRules,
): Shipment {
  const { project, problems, shipped } = context
  const hidden = new Set<string>()
  const unnamed: string[] = []
  const open = new Set([start])
  let totalBytes = 0
  for (const path of open) {
    const entry = project.directory.get(path)
    const verdict = (path !== start && verdictOf?.(path)) || 'included'
    // Docker sends a link without its target, so an excluded file must not travel under the name of a link.
    const target = entry?.kind === 'file' ? entry.realPath : undefined
    if (
      target !== undefined &&
      isPathWithin(target, start || '.') &&
      (verdictOf?.(target) ?? 'included') !== 'included'
    )
      continue
    if (entry === undefined || verdict === 'excluded' || (verdict === 'searched' && entry.kind !== 'directory'))
      continue
    if (entry.kind === 'file' && isWithheld(context, path, entry)) {
      const message = `${path} is not copied with ./${start}, because it holds variables or secrets`
      if (!/^[^/]*\.ya?ml$/.test(path)) problems.warn(at, message, 'if a container needs it, mount that file by itself')
      continue
    }
    if (path !== start && named !== 'all' && !named.includes(path) && needsNaming(context, path, start)) {
      const inside = named.filter((each) => isPathWithin(each, path))
      for (const each of inside) open.add(each)
      if (inside.length === 0 && verdict === 'included' && !toolFile.test(fileNameOf(path))) unnamed.push(path)
      continue
    }
    totalBytes += entry.kind === 'file' ? entry.sizeBytes : 0
    const isTooLarge = totalBytes > bytesMax || open.size > entriesMax
    const why = isTooLarge ? undefined : entry.kind === 'unusable' ? `cannot be copied: ${entry.why}` : privacyOf(entry)
    if (isTooLarge || why !== undefined) {
      problems.error(
        at,
        isTooLarge ? `./${start} is too large to be copied to the machine` : `./${path} ${why}`,
        remedy,
      )
      return { hidden: [], unnamed: [] }
    }
    if (entry.kind !== 'masked' && verdict === 'included') {
      shipped.add(path)
      if (start === '' && path.startsWith('.')) hidden.add(path.replace(/\/.*/s, ''))
    }
    for (const name of entry.kind === 'directory' ? entry.names.toSorted() : [])
      if (name !== '.git') open.add(joinPath(path, name))
  }
  return { hidden: [...hidden], unnamed }
}

/** Says which paths of a shipment have stayed behind, and why. */
export function describeUnnamed(paths: readonly string[]): string {
  const listed = `${paths.slice(0, 5).join(', ')}${paths.length > 5 ? ` and ${paths.length - 5} more` : ''}`
  return `hidden files, Compose files and what git ignores are not copied, because every role and machine could read them: ${listed}`
}

/** Quotes a path for the keys of `[X-Fleet]` that take a list. */
export const quoteFleetPath = (path: string): string => escapeSpecifiers(/\s/.test(path) ? `"${path}"` : path)
