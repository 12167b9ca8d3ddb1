/** The changed lines of a plan: of the user's own files, and of units whose text in the cluster no revision has. */

import { renderLines, type TerminalColors } from '@cluster/cli'
import type { ApplicationPlan } from '@cluster/fleet-api'
import { type RevisionContent, readSourceChange } from '@cluster/fleet-ops/internal'
import { escapeControlCharacters } from '@cluster/prelude'
import { revisionInstances } from '@cluster/rollout'
import { renderOptions } from '@cluster/unit-file/internal'
import type { FleetContext } from '../context.ts'

/** `linesMax` applies to each file. */
type DiffStyle = { readonly paint: TerminalColors; readonly linesMax: number }

const section = (heading: string, lines: readonly string[], { paint, linesMax }: DiffStyle): string =>
  renderLines([
    '',
    paint.bold(escapeControlCharacters(heading)),
    ...lines.slice(0, linesMax),
    lines.length > linesMax ? `and ${lines.length - linesMax} more lines ("fleetctl diff" shows all)` : undefined,
  ])

const diffOf = async (before: string, after: string, { paint }: DiffStyle): Promise<readonly string[]> =>
  (await import('./text-diff.ts')).renderTextDiff(before, after, paint)

/** A section for each file that differs. Files that `local` lacks are downloaded. */
export async function renderSourceChanges(
  context: FleetContext,
  sources: ApplicationPlan['sources'],
  local: RevisionContent['blobs'],
  style: DiffStyle,
): Promise<string> {
  let text = ''
  for (const source of sources) {
    const { heading, texts, binary } = await readSourceChange(context, source, local)
    text += section(heading, texts ? await diffOf(...texts, style) : binary ? [binary] : [], style)
  }
  return text
}

/** A section for the first instance of each group that is taken over with another text, or was changed by hand. */
export async function renderManualChanges(
  { fleet, signal }: FleetContext,
  { groups }: ApplicationPlan,
  { revision }: RevisionContent,
  style: DiffStyle,
): Promise<string> {
  const instances = revisionInstances(revision, {})
  let text = ''
  for (const group of groups) {
    const { unit } =
      group.instances.find(({ change, isEdited, isTakenOver }) => isEdited || (isTakenOver && change !== 'none')) ?? {}
    const stored = unit === undefined ? undefined : await fleet.getUnit(unit, signal)
    if (stored === undefined) continue
    const wanted =
      instances.get(stored.name)?.text ?? revision.groups.find(({ name }) => name === group.name)?.text ?? ''
    const lines = await diffOf(renderOptions(stored.options), wanted, style)
    text += section(`${stored.name} (- in the cluster, + after apply)`, lines, style)
  }
  return text
}
