/** The changed lines of a plan: of the user's own files, and of units whose text in the cluster no revision has. */
import { renderLines, type TerminalColors } from '@cluster/cli'
import type { ApplicationPlan } from '@cluster/fleet-api'
import { type RevisionContent, readBlob } from '@cluster/fleet-ops'
import { escapeControlCharacters } from '@cluster/prelude'
import { revisionMembers } from '@cluster/rollout'
import { renderOptions } from '@cluster/unit-file'
import type { FleetContext } from '../context.ts'

type DiffStyle = { readonly paint: TerminalColors /** Of each file. */; readonly linesMax: number }

const section = (heading: string, lines: readonly string[], { paint, linesMax }: DiffStyle): string =>
  renderLines([
    '',
    paint.bold(escapeControlCharacters(heading)),
    ...lines.slice(0, linesMax),
    lines.length > linesMax ? `and ${lines.length - linesMax} more lines ("fleetctl diff" shows all)` : undefined,
  ])

const diffOf = async (before: string, after: string, { paint }: DiffStyle): Promise<readonly string[]> =>
  (await import('./text-diff.ts')).renderTextDiff(before, after, paint)

/** `undefined` for bytes that are not UTF-8 text. */
function decodeText(bytes: Uint8Array): string | undefined {
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes)
  return /[\0\ufffd]/.test(text) ? undefined : text
}

/** A section for each file that differs. Files that `local` lacks are downloaded. */
export async function renderSourceChanges(
  context: FleetContext,
  sources: ApplicationPlan['sources'],
  local: RevisionContent['blobs'],
  style: DiffStyle,
): Promise<string> {
  const read = async (sha256: string | undefined) =>
    sha256 === undefined ? new Uint8Array() : (local.get(sha256) ?? (await readBlob(context, sha256)))
  let text = ''
  for (const { path, before, after, isExecutable } of sources) {
    const mode = isExecutable === undefined ? '' : ` (${isExecutable ? 'now' : 'no longer'} executable)`
    const heading = `${path}${before === undefined ? ' (new)' : after === undefined ? ' (removed)' : mode}`
    const [old, now] = after === undefined || before === after ? [] : await Promise.all([read(before), read(after)])
    if (old === undefined || now === undefined) {
      text += section(heading, [], style)
      continue
    }
    const [oldText, newText] = [decodeText(old), decodeText(now)]
    const isBinary = oldText === undefined || newText === undefined
    text += section(
      heading,
      isBinary ? [`binary: ${old.length} -> ${now.length} bytes`] : await diffOf(oldText, newText, style),
      style,
    )
  }
  return text
}

/** A section for the first member of each group that is taken over with another text, or was changed by hand. */
export async function renderManualChanges(
  { fleet, signal }: FleetContext,
  { groups }: ApplicationPlan,
  { revision }: RevisionContent,
  style: DiffStyle,
): Promise<string> {
  const members = revisionMembers(revision, {})
  let text = ''
  for (const group of groups) {
    const { unit } =
      group.members.find(({ change, isEdited, isTakenOver }) => isEdited || (isTakenOver && change !== 'none')) ?? {}
    const stored = unit === undefined ? undefined : await fleet.getUnit(unit, signal)
    if (stored === undefined) continue
    const wanted = members.get(stored.name)?.text ?? revision.groups.find(({ name }) => name === group.name)?.text ?? ''
    text += section(
      `${stored.name} (- in the cluster, + after apply)`,
      await diffOf(renderOptions(stored.options), wanted, style),
      style,
    )
  }
  return text
}
