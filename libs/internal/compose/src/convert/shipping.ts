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

/**
 * Ships a path with all that is below it, and stops at the first entry that cannot travel.
 *
 * @returns the hidden names at the top of the directory, which travel only if a unit names them
 */
export function ship(
  context: Context,
  start: string,
  { at, remedy, bytesMax = Infinity, verdictOf }: ShippingRules,
): readonly string[] {
  const { project, problems, shipped } = context
  const hidden: string[] = []
  const open = [start]
  let totalBytes = 0
  for (const path of open) {
    const entry = project.directory.get(path)
    const verdict = (path !== start && verdictOf?.(path)) || 'included'
    if (entry === undefined || verdict === 'excluded' || (verdict === 'searched' && entry.kind !== 'directory'))
      continue
    if (entry.kind === 'file' && isWithheld(context, path, entry)) {
      const message = `${path} is not copied with ./${start}, because it holds variables or secrets`
      if (!/^[^/]*\.ya?ml$/.test(path)) problems.warn(at, message, 'if a container needs it, mount that file by itself')
      continue
    }
    totalBytes += entry.kind === 'file' ? entry.sizeBytes : 0
    const isTooLarge = totalBytes > bytesMax || open.length > entriesMax
    const why = isTooLarge ? undefined : entry.kind === 'unusable' ? `cannot be copied: ${entry.why}` : privacyOf(entry)
    if (isTooLarge || why !== undefined) {
      problems.error(
        at,
        isTooLarge ? `./${start} is too large to be copied to the machine` : `./${path} ${why}`,
        remedy,
      )
      return []
    }
    if (entry.kind !== 'masked' && verdict === 'included') shipped.add(path)
    if (start === '' && /^\.[^/]*$/.test(path)) hidden.push(path)
    for (const name of entry.kind === 'directory' ? entry.names.toSorted() : [])
      if (name !== '.git') open.push(joinPath(path, name))
  }
  return hidden.filter((name) => [...shipped].some((path) => isPathWithin(path, name)))
}

/** Quotes a path for the keys of `[X-Fleet]` that take a list. */
export const quoteFleetPath = (path: string): string => escapeSpecifiers(/\s/.test(path) ? `"${path}"` : path)
