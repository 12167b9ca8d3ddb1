/** The first half of `apply`, and all of `diff`: reads a directory, asks for its plan, and shows it. Writes nothing. */

import { booleanFlag, renderLines, startProgress } from '@cluster/cli'
import type { ApplicationPlan } from '@cluster/fleet-api'
import { type PlanOptions, planRevision, type RevisionContent } from '@cluster/fleet-ops'
import {
  findChangedSecrets,
  locateLine,
  quadletSuffix,
  readKnownMachinesOrNone,
  readRevisionFacts,
} from '@cluster/fleet-ops/internal'
import type { LocalApplication } from '@cluster/fleet-ops/internal/quadlet'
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
import { defaultSourceFlags, readSource, type SourceFlags } from './source-flags.ts'

export const pullFlag = booleanFlag({ help: 'Have a machine pull each image tag, and take its digest if it has moved' })

export type PlannedDirectory = Pick<LocalApplication, 'locate' | 'placeOf' | 'newStorage'> & {
  readonly isPull: boolean
  readonly content: RevisionContent
  readonly plan: ApplicationPlan
  /** The new values of secrets: those of `--secret`, and those of a Compose project that have changed. */
  readonly secrets: NonNullable<PlanOptions['secrets']>
}

/** Builds the revision of a directory or a file, and prints its warnings and errors. */
export async function readDirectory(
  context: FleetContext,
  path: string,
  flags: SourceFlags = defaultSourceFlags,
  secrets?: PlanOptions['secrets'],
) {
  const read = await readSource(context, path, flags, await readRevisionFacts(context, secrets))
  printSourceProblems(context, read.ok ? read.value.warnings : read.error, path)
  return read
}

/** Reads a directory as {@link readDirectory} does, and asks fleetd for its plan. */
export async function planDirectory(
  context: FleetContext,
  path: string,
  flags: SourceFlags,
  options: PlanOptions,
): Promise<Result<PlannedDirectory, readonly SourceProblem[]>> {
  const read = await readDirectory(context, path, flags, options.secrets)
  if (!read.ok) return err(read.error)
  const { name, revision, blobs, placeOf } = read.value
  const largeFiles = new Map(
    Array.from(read.value.largeFiles, ([sha256, file]) => [
      sha256,
      { ...file, at: placeOf(file.at.path, file.at.line) },
    ]),
  )
  const { changed, isCompared } = await askAbout(context, name, findChangedSecrets(context, name, read.value.secrets))
  if (!isCompared) printStderr(context, `Variables and secrets are not compared: that needs the role deployer:${name}/`)
  const secrets = { ...changed, ...options.secrets }
  const progress = startProgress(context.io, context.clock, { quietMs: 0 })
  const onPull = (image: string): void => progress.show(`A machine pulls ${image}`)
  const request = planRevision(context, name, revision, { ...options, secrets, isNamed: flags.name !== '', onPull })
  const plan = await askAbout(context, name, request.finally(progress.clear))
  return ok({ ...read.value, content: { revision, blobs, largeFiles }, plan, secrets, isPull: options.isPull === true })
}

/** Renders the plan, and up to `linesMax` changed lines of each file. Of a new application's files, only images are shown. */
export async function renderDirectoryPlan(
  context: FleetContext,
  { plan, content, newStorage, placeOf, isPull }: PlannedDirectory,
  linesMax: number,
): Promise<string> {
  const style = { ...detectTextStyle(context, 'stdout', await readKnownMachinesOrNone(context)), linesMax }
  const shown = plan.sources.filter(({ imageBlobs }) => plan.basedOn !== 0 || imageBlobs !== undefined)
  const sources = await renderSourceChanges(context, shown, content.blobs, style)
  const empty = newStorage.map(({ kind, name, at, isEmpty }) => {
    const { path, line } = placeOf(at.path, at.line)
    return escapeControlCharacters(
      `  ${kind} ${name} starts ${isEmpty ? 'empty' : 'as a copy of the one here'} (${path}:${line})`,
    )
  })
  const advice =
    empty.length > 0
      ? ["  Docker's volumes are not used. A podman volume that the machine has already keeps its data."]
      : []
  const isSettled = isPull && plan.images?.every(({ before, digest, problem }) => before === digest && !problem)
  return (
    renderPlan(plan, style) +
    renderLines([...empty, ...advice, isSettled ? 'No image tag has moved.' : undefined]) +
    sources +
    (await renderManualChanges(context, plan, content, style))
  )
}

/** Prints each refusal with its file and line, its reasons and its remedy. */
export async function printRefusals(
  context: FleetContext,
  { locate, placeOf, content }: PlannedDirectory,
  refusals: ApplicationPlan['refusals'],
): Promise<void> {
  const cite = (source: string | undefined, line: string | undefined): string => {
    const large = [...(content.largeFiles?.values() ?? [])].find(({ path }) => path === source)
    const { path, line: first } = large?.at ?? placeOf(source ?? '', 1)
    if (source === undefined) return path
    const found = line === undefined ? { file: path, line: first } : locate(source)(line)
    return `${found.file}:${found.line}`
  }
  const lines = refusals.flatMap(({ source, line, text, reasons = [], hint }) => [
    `${cite(source, line)}: error: ${text}`,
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
