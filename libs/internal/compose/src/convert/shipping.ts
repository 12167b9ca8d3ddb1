/** Decides which files of the project's directory travel with the units. */
import { isPathWithin } from '@cluster/prelude'
import {
  escapeSpecifiers,
  fileNameOf,
  holdsPrivateKey,
  type IgnoreVerdict,
  isInstalledPackageFile,
  isToolFile,
} from '@cluster/unit-file/internal'
import { type DirectoryEntry, joinPath, readBytes, textBytesMax } from '../directory.ts'
import type { Place } from '../problem.ts'
import type { Context } from './context.ts'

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
export function privacyOf({ project }: Context, path: string, entry: DirectoryEntry): string | undefined {
  if (entry.kind !== 'file') return undefined
  if (entry.privateAt !== undefined) return 'is private'
  const content = readBytes(entry, textBytesMax)
  const hasKey = content.ok && holdsPrivateKey(content.value)
  return hasKey && !isInstalledPackageFile(project.directory, path) ? 'holds a private key' : undefined
}

/** The result of `ship`. */
export type Shipment = {
  /** The hidden or private paths that the user has named. A unit must name them too, or they would stay behind. */
  readonly hidden: readonly string[]
  /** The paths that stay behind, because the user has not named them. */
  readonly unnamed: readonly string[]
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
    const isPrivate = path !== start && named !== 'all' && context.isPrivate(path, start)
    if (isPrivate && !named.includes(path)) {
      const inside = named.filter((each) => isPathWithin(each, path))
      for (const each of inside) open.add(each)
      if (inside.length === 0 && verdict === 'included' && !isToolFile(path)) unnamed.push(path)
      continue
    }
    totalBytes += entry.kind === 'file' ? entry.sizeBytes : 0
    const isTooLarge = totalBytes > bytesMax || open.size > entriesMax
    const why = isTooLarge
      ? undefined
      : entry.kind === 'unusable'
        ? `cannot be copied: ${entry.why}`
        : privacyOf(context, path, entry)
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
      else if (isPrivate) hidden.add(path)
    }
    for (const name of entry.kind === 'directory' ? entry.names.toSorted() : [])
      if (name !== '.git') open.add(joinPath(path, name))
  }
  return { hidden: [...hidden], unnamed }
}

/** Quotes a path for the keys of `[X-Fleet]` that take a list. */
export const quoteFleetPath = (path: string): string => escapeSpecifiers(/\s/.test(path) ? `"${path}"` : path)
