/** The step that submit, load and start have in common: units from names and files into the cluster. */

import { exitCodes, isInterruption } from '@cluster/cli'
import type { FleetUnit, FleetUnitState } from '@cluster/fleet-api'
import {
  besides,
  isGlobal,
  isTemplate,
  type Notice,
  noticeText,
  planSubmission,
  refusalText,
  type Submission,
  type SubmissionStep,
  type SubmittingVerb,
  sourceOf,
  templatesNeeded,
  type UnitArgument,
  type UnitFiles,
  type UnitSource,
} from '@cluster/fleet-ops'
import { ok, type Result } from '@cluster/prelude'
import type { TargetState } from '@cluster/scheduler'
import {
  checkUnit,
  hasFleetUnitType,
  hashOptions,
  problemText,
  renderOptions,
  type UnitOption,
} from '@cluster/unit-file'
import { didYouMean, findStates, findUnits, unitsNamed } from '../arguments/lookup.ts'
import { expandPatterns, isPattern, unitArguments } from '../arguments/names.ts'
import type { FleetContext } from '../context.ts'
import { readLocalUnits } from '../files/local-units.ts'
import { quadletSuffix } from '../files/quadlet-types.ts'
import { failureOf } from '../print/failure.ts'
import { hint, log } from '../print/log.ts'
import type { Results } from '../print/results.ts'

/** A unit that is in the cluster now. */
export type SubmittedUnit = {
  readonly name: string
  readonly options: readonly UnitOption[]
  readonly source: UnitSource
  readonly isGlobal: boolean
  /** The content that was sent just now; absent when it was there already. */
  readonly sentHash?: string
  /** Whether what is wanted of it was changed just now. */
  readonly isRetargeted: boolean
  /** Whether it was to be replaced, and stays as it is. */
  readonly isRefused: boolean
  /** As it was before; absent for a new one. */
  readonly before?: FleetUnit
  /** What machines said of it before. */
  readonly statesBefore: readonly FleetUnitState[]
}

export type SubmitOptions = {
  readonly verb: SubmittingVerb
  readonly args: readonly string[]
  readonly replace: boolean
  /** What is wanted of the units; sent together with the content of new ones. */
  readonly targetState: TargetState
  /** The words ahead of an error when only the wish was refused: `Error starting units: `. */
  readonly targetErrorPrefix: string
  readonly results: Results
}

/**
 * Brings the units into the cluster with the wish of the command, in the order given.
 *
 * @returns the units, or the exit code after everything has been said
 */
export async function submitUnits(
  context: FleetContext,
  options: SubmitOptions,
): Promise<Result<readonly SubmittedUnit[], number>> {
  const { io } = context
  const planned = await observe(context, options)
  if (!planned.ok) {
    io.stderr.write(planned.error.map((line) => `${line}\n`).join(''))
    return { ok: false, error: 1 }
  }
  const { notices, outcome } = planned.value
  for (const notice of notices) tell(context, notice, options.results)
  if (!outcome.ok) {
    const { error } = outcome
    const { message, more, hint: remedy } = refusalText(error)
    const unknown = error.kind === 'no-unit' || error.kind === 'no-template' ? error.argument : undefined
    const meant =
      unknown &&
      ((await isFolder(context, unknown, options.verb)) ??
        (await didYouMean(context, unknown, await filesIn(context, besides(unknown.path, '')))))
    const lines = [`Error creating units: ${message}`, ...more, ...(meant === undefined ? [] : [meant])]
    io.stderr.write(lines.map((line) => `${line}\n`).join(''))
    if (remedy !== undefined) hint(context, remedy)
    return { ok: false, error: 1 }
  }
  return await send(context, options, planned.value, outcome.value)
}

/** Says it where the original does: scripts read the streams apart. */
function tell(context: FleetContext, notice: Notice, results: Results): void {
  const text = noticeText(notice)
  switch (notice.kind) {
    case 'same':
      results.line(text)
      break
    case 'problem':
    case 'unknown-key':
    case 'cr-lf':
      log(context, 'WARN', text)
      break
    default:
      context.io.stderr.write(`${text}\n`)
  }
}

/** What to type for the units of a folder that was named in their place. */
async function isFolder(
  context: FleetContext,
  { path }: UnitArgument,
  verb: SubmittingVerb,
): Promise<string | undefined> {
  const folder = path.replace(/\/?\.service$/, '')
  if ((await context.files.glob(`${folder}/*`)).some((file) => quadletSuffix.test(file))) {
    return `${folder} is a folder; for all of it: fleetctl ${verb} ${folder}/`
  }
  const units = await filesIn(context, `${folder}/`)
  return units.length === 0 ? undefined : `${folder} is a folder; for its units: fleetctl ${verb} ${folder}/*`
}

/** Names of the unit files in a folder, which ends in a slash or is the current one. */
async function filesIn({ files }: FleetContext, folder: string): Promise<readonly string[]> {
  const found = await files.glob(`${folder}*`)
  return found.filter(hasFleetUnitType).map((file) => file.slice(file.lastIndexOf('/') + 1))
}

type Observation = Submission & {
  readonly units: readonly UnitArgument[]
  readonly local: UnitFiles
  readonly states: readonly FleetUnitState[]
}

/** Looks at cluster and disk, then decides. An error: the lines to print. */
async function observe(
  context: FleetContext,
  { verb, args, replace }: SubmitOptions,
): Promise<Result<Observation, readonly string[]>> {
  const { fleet, files, signal } = context
  let names: readonly string[] = args
  try {
    const units = unitArguments(await expandNames(context, args, verb))
    names = units.map(({ name }) => name)
    const [local, found, states] = await Promise.all([
      readLocalUnits(files, units),
      findUnits(fleet, names, signal),
      verb === 'submit' ? [] : findStates(fleet, names, signal),
    ])
    const remote = new Map(found)
    const templates = templatesNeeded({ units, remote, files: local, replace }).filter((name) => !remote.has(name))
    for (const [name, unit] of await findUnits(fleet, templates, signal)) remote.set(name, unit)
    return ok({ ...planSubmission({ verb, replace, units, remote, files: local }), units, local, states })
  } catch (error) {
    const { message, more } = failureOf(error)
    const which = names.length === 1 ? `Unit(${names[0]})` : `Units(${names.join(' ')})`
    return { ok: false, error: [`Error creating units: error retrieving ${which} from Registry: ${message}`, ...more] }
  }
}

/** Patterns mean files; one that means none stands for what is in the cluster already. */
async function expandNames(
  context: FleetContext,
  args: readonly string[],
  verb: SubmittingVerb,
): Promise<readonly string[]> {
  const expanded = await expandPatterns(args, context.files)
  if (verb === 'submit' || !expanded.some(isPattern)) return expanded
  const names = await Promise.all(
    expanded.map(async (arg) => {
      if (!isPattern(arg) || arg.includes('/') || (await context.files.exists(arg))) return [arg]
      const { units } = await unitsNamed(context, [arg])
      return units.length === 0 ? [arg] : units.map(({ name }) => name)
    }),
  )
  return names.flat()
}

async function send(
  context: FleetContext,
  { targetState, targetErrorPrefix, results, verb }: SubmitOptions,
  { units, local, states }: Observation,
  steps: readonly SubmissionStep[],
): Promise<Result<readonly SubmittedUnit[], number>> {
  const { fleet, io, signal } = context
  const submitted: SubmittedUnit[] = []
  const changed: string[] = []
  const knowledgeOf = (name: string, options: readonly UnitOption[]) => ({
    name,
    options,
    isGlobal: isGlobal(name, options),
    source: sourceOf({ name, options }, units.find((unit) => unit.name === name) ?? { path: name }, local),
    statesBefore: states.filter((state) => state.name === name),
  })
  for (const [index, step] of steps.entries()) {
    const name = step.kind === 'keep' ? step.unit.name : step.unit
    try {
      if (step.kind === 'keep') {
        const isRetargeted = await retarget(context, step.unit, verb, targetState, results)
        if (isRetargeted) changed.push(name)
        const isRefused = step.isRefused === true
        submitted.push({ ...knowledgeOf(name, step.unit.options), isRetargeted, isRefused, before: step.unit })
        continue
      }
      const { options } = step
      const { warnings } = await fleet.putUnit(
        name,
        // Only without a target state does the daemon refuse a "replacement" by the same content.
        targetState === 'inactive' ? { options } : { options, targetState },
        signal,
      )
      // The daemon checks what this program has checked; nobody wants to read a line twice.
      const checked = checkUnit(name, [{ path: name, text: renderOptions(options) }])
      const known = checked.ok ? checked.value.warnings.map(problemText) : []
      for (const warning of warnings) if (!known.includes(warning)) log(context, 'WARN', `Unit ${name}: ${warning}`)
      changed.push(name)
      results.note(name, {
        action: step.kind === 'create' ? 'created' : 'replaced',
        targetState,
        currentState: 'inactive',
      })
      submitted.push({
        ...knowledgeOf(name, options),
        sentHash: hashOptions(options),
        isRetargeted: targetState !== 'inactive',
        isRefused: false,
      })
    } catch (error) {
      const left = steps.slice(index + 1).map((other) => (other.kind === 'keep' ? other.unit.name : other.unit))
      if (isInterruption(error)) {
        const lines = [`Interrupted while ${name} was sent; it may have arrived.`, ...whatWasDone(changed, left)]
        io.stderr.write(lines.map((line) => `${line}\n`).join(''))
        return { ok: false, error: exitCodes.interrupted }
      }
      const { message, more } = failureOf(error)
      const prefix = step.kind === 'keep' ? targetErrorPrefix : `Error creating units: failed creating unit ${name}: `
      const lines = [`${prefix}${message}`, ...more, ...whatWasDone(changed, left)]
      io.stderr.write(lines.map((line) => `${line}\n`).join(''))
      if (isTemplate(name)) hint(context, `name an instance: fleetctl ${verb} ${name.replace('@.', '@1.')}`)
      return { ok: false, error: 1 }
    }
  }
  // As the original, which looks at all units after the last was created.
  for (const { name, isGlobal: global, sentHash } of submitted) {
    if (sentHash !== undefined) results.line(`Unit ${name} ${global ? '' : 'inactive'}`)
  }
  return ok(submitted)
}

/** Sets what is wanted of a unit whose content stays; gives whether that was another thing before. */
async function retarget(
  { fleet, signal }: FleetContext,
  { name, targetState: before, currentState, machineId }: FleetUnit,
  verb: SubmittingVerb,
  targetState: TargetState,
  results: Results,
): Promise<boolean> {
  // Who loads a unit wants it in place, which one that runs is.
  const isChange =
    verb === 'start' ? before !== 'launched' : verb === 'load' && before !== 'loaded' && before !== 'launched'
  if (isChange) await fleet.putUnit(name, { targetState }, signal)
  results.note(name, {
    action: isChange ? 'changed' : 'unchanged',
    targetState: isChange ? targetState : (before ?? null),
    currentState: currentState ?? null,
    machine: machineId ?? null,
  })
  return isChange
}

/** Nothing to say when it was the only unit. */
function whatWasDone(changed: readonly string[], left: readonly string[]): readonly string[] {
  if (changed.length === 0 && left.length === 0) return []
  const list = (names: readonly string[]): string => (names.length === 0 ? 'none' : names.join(' '))
  return [`Done before that: ${list(changed)}; not done: ${list(left)}.`]
}
