/** The first half of `apply`, and all of `diff`: reads a directory, asks for its plan, and shows it. Writes nothing. */
import { renderLines, stringFlag } from '@cluster/cli'
import type { ApplicationPlan } from '@cluster/fleet-api'
import type { CommitOptions, RevisionContent } from '@cluster/fleet-ops'
import { readKnownMachinesOrNone, readRevisionFacts } from '@cluster/fleet-ops/internal'
import { err, ok, type Result } from '@cluster/prelude'
import type { SourceProblem } from '@cluster/rollout'
import type { FleetContext } from '../context.ts'
import { printSourceProblems } from '../print/messages.ts'
import { detectTextStyle } from '../print/text-style.ts'
import { askAbout, forTerminal } from './application-command.ts'
import { renderPlan } from './plan-text.ts'
import { renderManualChanges, renderSourceChanges } from './source-diff.ts'

export const nameFlag = stringFlag({ placeholder: 'NAME', help: "The application's name; default: the directory's" })

export type PlannedDirectory = {
  readonly content: RevisionContent
  readonly plan: ApplicationPlan
  /** The directory as it was typed, with a slash at its end; `''` for the working directory. */
  readonly directory: string
}

/** Builds the revision of a directory or a file, and prints its warnings and errors. */
export async function readDirectory(context: FleetContext, path: string, name?: string) {
  const { readApplication } = await import('../files/quadlet-files.ts')
  const read = await readApplication(context.files, path, { ...(await readRevisionFacts(context)), name })
  printSourceProblems(context, read.ok ? read.value.warnings : read.error, path)
  return read
}

/** Reads a directory as {@link readDirectory} does, and asks fleetd for its plan. */
export async function planDirectory(
  context: FleetContext,
  path: string,
  { name, ...options }: CommitOptions & { readonly name: string },
): Promise<Result<PlannedDirectory, readonly SourceProblem[]>> {
  const { fleet, signal } = context
  const read = await readDirectory(context, path, name.replace(/\/$/, '') || undefined)
  if (!read.ok) return err(read.error)
  const { name: application, revision, blobs, directory } = read.value
  const request = fleet.planApplication(application, { ...options, isNamed: name !== '', revision }, signal)
  return ok({ content: { revision, blobs }, plan: await askAbout(context, application, request), directory })
}

/** Renders the plan, and up to `linesMax` changed lines of each file. The files of a new application are not shown. */
export async function renderDirectoryPlan(
  context: FleetContext,
  { plan, content }: PlannedDirectory,
  linesMax: number,
): Promise<string> {
  const style = { ...detectTextStyle(context, 'stdout', await readKnownMachinesOrNone(context)), linesMax }
  const sources = await renderSourceChanges(context, plan.basedOn === 0 ? [] : plan.sources, content.blobs, style)
  return renderPlan(plan, style) + sources + (await renderManualChanges(context, plan, content, style))
}

/** Prints each refusal with its file and line, its reasons and its remedy. */
export async function printRefusals(
  context: FleetContext,
  { content, directory }: PlannedDirectory,
  refusals: ApplicationPlan['refusals'],
): Promise<void> {
  const lines = refusals.flatMap(({ source, line, text, reasons = [], hint }) => [
    `${source === undefined ? directory || '.' : `${directory}${locate(content, source, line)}`}: error: ${text}`,
    ...[line, ...reasons, hint].flatMap((detail) => (detail ? `  ${detail}` : [])),
  ])
  if (lines.length > 0) context.io.stderr.write(renderLines(forTerminal(lines, await readKnownMachinesOrNone(context))))
}

/** Finds a line of a stored text in the unit's file or in a drop-in. fleetd knows only the stored text. */
function locate({ revision, blobs }: RevisionContent, source: string, line: string | undefined): string {
  const candidates = [
    ...revision.sources.filter(({ path }) => path === source),
    ...revision.sources.filter(({ path }) => path.startsWith(`${source}.d/`)),
    ...revision.sources.filter(({ path }) => /\.d\/[^/]+\.conf$/.test(path)),
  ]
  for (const { path, sha256 = '' } of candidates) {
    const lines = new TextDecoder().decode(blobs.get(sha256)).split('\n')
    const at = lines.findIndex((each) => each.trim().replace(/\s*=\s*/, '=') === line)
    if (at >= 0) return `${path}:${at + 1}`
  }
  return `${source}:1`
}
