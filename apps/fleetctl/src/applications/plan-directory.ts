/** The first half of `apply`, and all of `diff`: reads a directory, asks for its plan, and shows it. Writes nothing. */

import { renderLines, stringFlag } from '@cluster/cli'
import type { ApplicationPlan } from '@cluster/fleet-api'
import type { CommitOptions, RevisionContent } from '@cluster/fleet-ops'
import {
  type LineLocator,
  locateLine,
  quadletSuffix,
  readKnownMachinesOrNone,
  readRevisionFacts,
  toPlanOptions,
} from '@cluster/fleet-ops/internal'
import { err, ok, type Result } from '@cluster/prelude'
import { escapeControlCharacters } from '@cluster/prelude/internal'
import type { SourceProblem } from '@cluster/rollout'
import { readOptionsOrEmpty } from '@cluster/unit-file'
import { listedUnits, matchGlob } from '@cluster/unit-file/internal'
import type { FleetContext } from '../context.ts'
import { printSourceProblems, printStderr } from '../print/messages.ts'
import { forTerminal } from '../print/outline.ts'
import { detectTextStyle } from '../print/text-style.ts'
import { askAbout } from './application-command.ts'
import { renderPlan } from './plan-text.ts'
import { renderManualChanges, renderSourceChanges } from './source-diff.ts'

export const nameFlag = stringFlag({ placeholder: 'NAME', help: "The application's name; default: the directory's" })

export type PlannedDirectory = {
  readonly content: RevisionContent
  readonly plan: ApplicationPlan
  /** The directory as it was typed, with a slash at its end; `''` for the working directory. */
  readonly directory: string
  readonly locate: (source: string) => LineLocator
}

/** Builds the revision of a directory or a file, and prints its warnings and errors. */
export async function readDirectory(
  context: FleetContext,
  path: string,
  name?: string,
  secrets?: CommitOptions['secrets'],
) {
  const { readApplication } = await import('../files/quadlet-files.ts')
  const read = await readApplication(context.files, path, { ...(await readRevisionFacts(context, secrets)), name })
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
  const read = await readDirectory(context, path, name.replace(/\/$/, '') || undefined, options.secrets)
  if (!read.ok) return err(read.error)
  const { name: application, revision, blobs, directory, locate } = read.value
  const request = fleet.planApplication(
    application,
    { ...toPlanOptions(options), isNamed: name !== '', revision },
    signal,
  )
  const largeFiles = new Map(
    Array.from(read.value.largeFiles, ([sha256, { at, ...file }]) => [
      sha256,
      { ...file, at: { ...at, path: `${directory}${at.path}` } },
    ]),
  )
  return ok({
    content: { revision, blobs, largeFiles },
    plan: await askAbout(context, application, request),
    directory,
    locate,
  })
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
  { directory, locate, content }: PlannedDirectory,
  refusals: ApplicationPlan['refusals'],
): Promise<void> {
  const placeOf = (source: string, line: string | undefined): string => {
    const large = [...(content.largeFiles?.values() ?? [])].find(({ path }) => path === source)
    if (large !== undefined) return `${large.at.path}:${large.at.line}`
    const found = line === undefined ? { file: `${directory}${source}`, line: 1 } : locate(source)(line)
    return `${found.file}:${found.line}`
  }
  const lines = refusals.flatMap(({ source, line, text, reasons = [], hint }) => [
    `${source === undefined ? directory || '.' : placeOf(source, line)}: error: ${text}`,
    ...[line, ...reasons, hint].flatMap((detail) => (detail ? `  ${detail}` : [])),
  ])
  if (lines.length > 0) context.io.stderr.write(renderLines(forTerminal(lines, await readKnownMachinesOrNone(context))))
}

/** Cites the line of the Quadlet file at which the update has failed. fleetd knows only the stored text. */
export async function printFailedLine(context: FleetContext, { plan, locate }: PlannedDirectory): Promise<void> {
  const status = await context.fleet.getApplication(plan.application, context.signal).catch(() => undefined)
  const { unit = '', reason } = (typeof status === 'object' && status.newest.failure) || {}
  const file = plan.groups.find(({ name }) => name === unit.replace(/@.*\./, '@.'))?.source
  const line = reason !== undefined && 'line' in reason ? reason.line : undefined
  if (file === undefined || line === undefined || !quadletSuffix.test(file)) return
  printStderr(context, `  ${escapeControlCharacters(locateLine(line, { file, text: '', locate: locate(file) }))}`)
}

/** Whether a plan creates an application that takes over, replaces and displaces no stored unit. */
export async function onlyAddsUnits({ fleet, signal }: FleetContext, { plan, content }: PlannedDirectory) {
  if (plan.basedOn !== 0) return false
  const patterns = content.revision.groups.flatMap(({ name, text }) => {
    const everyInstance = name.replace('@.', '@*.')
    const options = readOptionsOrEmpty(text.replaceAll('%i', '*'))
    const keys = ['Conflicts', 'X-Conflicts', 'Replaces']
    return [
      everyInstance.replaceAll('\\', '\\\\'),
      ...['Unit', 'X-Fleet'].flatMap((section) => listedUnits(name, options, section, keys)),
    ]
  })
  return !(await fleet.listUnits(signal)).some(({ name }) => patterns.some((pattern) => matchGlob(pattern, name)))
}
