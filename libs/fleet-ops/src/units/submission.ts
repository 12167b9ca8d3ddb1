/**
 * Plans a submission: from the arguments, the stored units and the local files, decides which units to create, replace
 * or keep. Source: docs/rules/fleet.md §10.2.
 */

import type { FleetUnit } from '@cluster/fleet-api'
import { err, ok, type Result } from '@cluster/prelude'
import type { TargetState } from '@cluster/scheduler'
import { findMachineOfCycles, indexCompanions, isTargetState } from '@cluster/scheduler/internal'
import { parseUnitFile, type UnitProblem } from '@cluster/unit-file'
import {
  checkStandaloneUnit,
  describeUnit,
  findStartAfterCycles,
  hashOptions,
  readFleetSettings,
  readOptions,
  readRequirements,
  renderOptions,
  type UnitFileText,
  type UnitOption,
  unrecognizedFleetKeys,
} from '@cluster/unit-file/internal'
import { toSchedulerUnits } from '../cluster/cluster-snapshot.ts'
import { describeLocalData } from '../explain/unit-data.ts'
import {
  type FileReadResult,
  type FoundDropIn,
  isTemplate,
  siblingPath,
  templateNameOfInstance,
  type UnitArgument,
  type UnitFiles,
  unitArgumentPaths,
} from '../files/unit-argument.ts'
import type { FileLine } from '../files/unit-source.ts'

/** The commands that can submit units. */
export type SubmitCommandName = 'submit' | 'load' | 'start'

export type SubmissionInput = {
  readonly verb: SubmitCommandName
  /** Whether a unit whose file differs is replaced. */
  readonly replace: boolean
  readonly units: readonly UnitArgument[]
  /** Units in the cluster by name: the named ones, and the templates of {@link templatesToFetch}. */
  readonly remote: ReadonlyMap<string, FleetUnit>
  readonly files: UnitFiles
  /** The units with an unfinished replacement. Their text is sent even if it is the stored one, which calls that off. */
  readonly halfway?: ReadonlySet<string> | undefined
}

export type SubmissionStep =
  /** The unit file must be sent to the cluster, as a new unit or to replace the stored one. */
  | { readonly kind: 'create' | 'replace'; readonly unit: string; readonly options: readonly UnitOption[] }
  /** The stored text stays. `isRefused`: it should have been replaced, but the unit's target state forbids that. */
  | { readonly kind: 'keep'; readonly unit: FleetUnit; readonly isRefused?: true | undefined }

/** A warning or remark that does not stop the submission. */
export type SubmissionNotice =
  | { readonly kind: 'problem'; readonly unit: string; readonly problem: UnitProblem }
  | { readonly kind: 'unknown-key'; readonly unit: string; readonly key: string }
  /** The unit, or the template of these instances, keeps data and has no `Sticky=`. */
  | { readonly kind: 'unprotected-data'; readonly unit: string; readonly data: string }
  | { readonly kind: 'cr-lf'; readonly unit: string }
  | { readonly kind: 'with-drop-ins'; readonly unit: string; readonly paths: readonly string[] }
  /** The local file differs from the stored unit, and `replace` is off. */
  | { readonly kind: 'differs'; readonly unit: string; readonly path: string; readonly origin: Origin }
  /** `replace` is on, but the local file equals the stored unit. */
  | { readonly kind: 'same'; readonly unit: string }
  /** The command (`submit`, `load` or `start`) may not replace a unit that has this target state. */
  | { readonly kind: 'in-use'; readonly unit: string; readonly path: string; readonly targetState: string }
  /** An instance is replaced from a local template, while the stored template stays and differs. */
  | { readonly kind: 'template-stays'; readonly template: string; readonly path: string }

/** Why the whole submission is rejected. Nothing was sent. */
export type SubmissionError =
  | { readonly kind: 'unreadable-file'; readonly path: string; readonly why: string; readonly remedy: string }
  /** The unit is invalid. `line` is the offending line, if there is one. */
  | {
      readonly kind: 'bad-unit'
      readonly unit: string
      readonly path: string
      readonly problem: UnitProblem
      readonly line?: FileLine | undefined
    }
  | { readonly kind: 'several-texts'; readonly unit: string; readonly paths: readonly string[] }
  | { readonly kind: 'cycle' | 'start-cycle'; readonly units: readonly string[] }
  | { readonly kind: 'template-does-not-run'; readonly unit: string }
  /** `needs-apply`: the argument is a directory, whose files only `apply` sends. */
  | { readonly kind: 'needs-apply' | 'no-application'; readonly path: string }
  /** Neither a stored unit nor a file has this name. */
  | { readonly kind: 'no-unit'; readonly argument: UnitArgument }
  | { readonly kind: 'no-template'; readonly argument: UnitArgument; readonly template: string }
  /** `replace` is on, but there is no local file. */
  | { readonly kind: 'no-replacement'; readonly argument: UnitArgument; readonly template: string | undefined }

export type SubmissionPlan = {
  /** In argument order, up to the first error. */
  readonly notices: readonly SubmissionNotice[]
  /** One step for each unit, or the error that rejects all of them. */
  readonly outcome: Result<readonly SubmissionStep[], SubmissionError>
}

/** For each command, the target states in which it may replace a stored unit. */
const replaceable: Readonly<Record<SubmitCommandName, readonly TargetState[]>> = {
  submit: ['inactive'],
  load: ['inactive', 'loaded'],
  start: ['inactive', 'loaded', 'launched'],
}

/** The templates to fetch from the cluster: those of instances that need a text and have no file of their own. */
export function templatesToFetch({ units, remote, files, replace }: Omit<SubmissionInput, 'verb'>): readonly string[] {
  const templates = units
    .filter(({ name }) => replace || !remote.has(name))
    .filter((unit) => unitArgumentPaths(unit).every((path) => isAbsent(files.files.get(path))))
    .map(({ name }) => templateNameOfInstance(name))
  return [...new Set(templates.filter((template) => template !== undefined))]
}

/** Decides what to send. One invalid unit rejects the whole submission. */
export function planSubmission(input: SubmissionInput): SubmissionPlan {
  const notices: SubmissionNotice[] = []
  const steps: SubmissionStep[] = []
  for (const argument of input.units) {
    const unit = choosePath(input.files, argument)
    if (!unit.ok) return { notices, outcome: unit }
    const step = planUnit(input, unit.value, notices)
    if (!step.ok) return { notices, outcome: step }
    steps.push(step.value)
  }
  const cycle = newCycle(steps)
  if (cycle !== undefined) return { notices, outcome: err(cycle) }
  // The engine may place a unit as soon as it is sent, so the higher priorities come first.
  const priorities = new Map(steps.map((step) => [step, priorityOf(unitAfter(step))]))
  steps.sort((one, other) => (priorities.get(other) ?? 0) - (priorities.get(one) ?? 0))
  return { notices: input.verb === 'submit' ? notices : [...notices, ...dataNotices(steps)], outcome: ok(steps) }
}

const priorityOf = ({ name, options }: FleetUnit): number => readFleetSettings(name, options).priority ?? 0

const unitAfter = (step: SubmissionStep): FleetUnit =>
  step.kind === 'keep' ? step.unit : { name: step.unit, options: step.options }

/** Warns of the units that would move away from their data. `MachineID=` on a unit or `Sticky=yes` on a companion prevents that. */
function dataNotices(steps: readonly SubmissionStep[]): readonly SubmissionNotice[] {
  const named = steps.map((step): FleetUnit => ({ ...unitAfter(step), targetState: 'launched' }))
  const unprotected = named.filter((unit) => describeUnit(unit).data.policy.isUnprotected)
  if (unprotected.length === 0) return []
  const units = new Map(toSchedulerUnits(named).map((unit) => [unit.name, unit]))
  const groupOf = indexCompanions(units)
  const staysPut = (name: string): boolean => {
    const { settings, requirements } = units.get(name) ?? {}
    return settings?.sticky === true || requirements?.global === true || requirements?.machineId !== undefined
  }
  const exposed = unprotected.filter(({ name }) => !groupOf(name).some(staysPut))
  const byFile = new Map(exposed.map(({ name, options }) => [templateNameOfInstance(name) ?? name, options]))
  return Array.from(byFile, ([unit, options]) => ({ kind: 'unprotected-data', unit, data: describeLocalData(options) }))
}

/** Chooses one path for a unit that several arguments name. Fails if their contents differ. */
function choosePath(files: UnitFiles, unit: UnitArgument): Result<UnitArgument, SubmissionError> {
  if (unit.otherPaths.length === 0) return ok(unit)
  const texts = new Map<string, string>()
  for (const path of unitArgumentPaths(unit)) {
    const source = localSource(files, { ...unit, path })
    if (source.kind !== 'found' || source.origin !== 'file') continue
    const text = source.hash ?? path
    if (!texts.has(text)) texts.set(text, path)
  }
  const [path = unit.path, ...others] = texts.values()
  if (others.length === 0) return ok({ ...unit, path, otherPaths: [] })
  return err({ kind: 'several-texts', unit: unit.name, paths: [path, ...others] })
}

/** Finds a cycle among the named units that includes a unit being sent (docs/rules/fleet.md trap 40). */
function newCycle(steps: readonly SubmissionStep[]): SubmissionError | undefined {
  const sent = new Set(steps.flatMap((step) => (step.kind === 'keep' ? [] : [step.unit])))
  const units = steps.map(unitAfter)
  const cycles = findMachineOfCycles(
    units.map(({ name, options }) => ({ name, requirements: readRequirements(name, options) })),
  )
  return [
    ...cycles.map((names) => ({ kind: 'cycle', units: names }) as const),
    ...findStartAfterCycles(units).map((names) => ({ kind: 'start-cycle', units: names }) as const),
  ].find((cycle) => cycle.units.some((name) => sent.has(name)))
}

type Step = Result<SubmissionStep, SubmissionError>

function planCreate(input: SubmissionInput, unit: UnitArgument, notices: SubmissionNotice[]): Step {
  const { name } = unit
  const kind = input.remote.has(name) ? 'replace' : 'create'
  const found = findTexts(input, unit, notices)
  if (!found.ok) return found
  const { texts, dropIns } = found.value
  const checked = checkStandaloneUnit(name, texts)
  const isEmpty = !checked.ok && checked.error.kind === 'no-unit' && texts.every(isBlank)
  if (!checked.ok && !isEmpty) return err(badUnit(unit, checked.error, texts))
  if (isTemplate(name) && input.verb !== 'submit') {
    // Reject loading or starting a template here: fleetd would do so only after it has stored the template.
    return err({ kind: 'template-does-not-run', unit: name })
  }
  // Send an empty unit anyway, so that scripts get fleetd's original error message.
  if (!checked.ok) return ok({ kind, unit: name, options: [] })
  const { options, warnings } = checked.value
  if (texts.some(({ text }) => typeof text === 'string' && text.includes('\r\n')))
    notices.push({ kind: 'cr-lf', unit: name })
  for (const key of unrecognizedFleetKeys(options)) notices.push({ kind: 'unknown-key', unit: name, key })
  for (const problem of warnings) {
    if (problem.kind !== 'unknown-key') notices.push({ kind: 'problem', unit: name, problem })
  }
  if (dropIns.length > 0) notices.push({ kind: 'with-drop-ins', unit: name, paths: dropIns })
  return ok({ kind, unit: name, options })
}

const isBlank = ({ text }: UnitFileText): boolean =>
  parseUnitFile(text).blocks.every(({ kind }) => kind === 'blank' || kind === 'comment' || kind === 'header')

function badUnit({ name, path }: UnitArgument, problem: UnitProblem, texts: readonly UnitFileText[]): SubmissionError {
  const { place } = problem
  const text = texts.find((file) => file.path === place?.path)?.text
  const words = typeof text === 'string' && place !== undefined ? text.split('\n')[place.line - 1]?.trim() : undefined
  const line = place && words !== undefined ? { file: place.path, line: place.line, text: words } : undefined
  return { kind: 'bad-unit', unit: name, path: place?.path ?? path, problem, line }
}

function planUnit(input: SubmissionInput, unit: UnitArgument, notices: SubmissionNotice[]): Step {
  const { name, path } = unit
  const existing = input.remote.get(name)
  if (existing === undefined) return planCreate(input, unit, notices)
  const keep: Step = ok({ kind: 'keep', unit: existing })
  const source = localSource(input.files, unit)
  if (source.kind === 'refused') return err(source.refusal)
  const differs = source.kind === 'found' && source.hash !== hashOptions(existing.options)
  if (!input.replace) {
    if (differs) notices.push({ kind: 'differs', unit: name, path, origin: source.origin })
    return keep
  }
  if (source.kind === 'absent')
    return err({ kind: 'no-replacement', argument: unit, template: templateNameOfInstance(name) })
  if (!differs && !input.halfway?.has(name)) {
    notices.push({ kind: 'same', unit: name })
    return keep
  }
  const targetState = existing.targetState ?? 'inactive'
  const isReplaceable = isTargetState(targetState) && replaceable[input.verb].includes(targetState)
  // A file that cannot be parsed falls through to `planCreate`, so that its error is reported first.
  if (!isReplaceable && source.hash !== undefined) {
    notices.push({ kind: 'in-use', unit: name, path, targetState })
    return ok({ kind: 'keep', unit: existing, isRefused: true })
  }
  return planCreate(input, unit, notices)
}

/** A unit's own text, then its drop-ins. */
type Texts = {
  readonly texts: readonly UnitFileText[]
  /** Paths of the drop-ins that contain options. */
  readonly dropIns: readonly string[]
}

/**
 * Finds a unit's text: its own file, else the stored template, else the template file in the same folder. With
 * `replace`, the template file takes precedence over the stored template.
 */
function findTexts(
  { files, remote, replace }: SubmissionInput,
  unit: UnitArgument,
  notices: SubmissionNotice[],
): Result<Texts, SubmissionError> {
  const { name, path } = unit
  const source = localSource(files, unit)
  if (source.kind === 'refused') return err(source.refusal)
  const template = templateNameOfInstance(name)
  if (template === undefined || (source.kind === 'found' && source.origin === 'file')) {
    return source.kind === 'absent' ? err({ kind: 'no-unit', argument: unit }) : ok(source)
  }
  const inCluster = remote.get(template)
  if (inCluster === undefined) {
    return source.kind === 'absent' ? err({ kind: 'no-template', argument: unit, template }) : ok(source)
  }
  const general = localSource(files, unit, ({ isOwn }) => !isOwn)
  const differs = general.kind === 'found' && general.hash !== hashOptions(inCluster.options)
  if (replace && source.kind === 'found') {
    if (differs) notices.push({ kind: 'template-stays', template, path: siblingPath(path, template) })
    return ok(source)
  }
  if (differs) notices.push({ kind: 'differs', unit: template, path, origin: 'template' })
  const own = (files.dropIns.get(path) ?? []).filter(({ isOwn }) => isOwn)
  return withDropIns({ path: template, text: renderOptions(inCluster.options) }, own)
}

type Origin = 'file' | 'template'

type LocalSource =
  | { readonly kind: 'absent' }
  /** `hash` is the hash of the options; absent if the text cannot be parsed. */
  | (Texts & { readonly kind: 'found'; readonly origin: Origin; readonly hash: string | undefined })
  | { readonly kind: 'refused'; readonly refusal: SubmissionError }

/** Reads a unit from its local file or template, plus drop-ins. @param applies selects the drop-ins */
function localSource(
  { files, dropIns }: UnitFiles,
  { path, name }: Pick<UnitArgument, 'path' | 'name'>,
  applies: (dropIn: FoundDropIn) => boolean = () => true,
): LocalSource {
  const template = templateNameOfInstance(name)
  const isOwn = template === undefined || !isAbsent(files.get(path))
  const place = isOwn ? path : siblingPath(path, template)
  const file = files.get(place)
  if (file === undefined || file.kind === 'absent') return { kind: 'absent' }
  if (file.kind === 'unreadable') return { kind: 'refused', refusal: { ...file, kind: 'unreadable-file', path: place } }
  const found = withDropIns({ path: place, text: file.text }, (dropIns.get(path) ?? []).filter(applies))
  if (!found.ok) return { kind: 'refused', refusal: found.error }
  const read = found.value.texts.map(({ text }) => readOptions(text))
  const options = read.flatMap((each) => (each.ok ? each.value : []))
  const hash = read.every((each) => each.ok) ? hashOptions(options) : undefined
  return { kind: 'found', origin: isOwn ? 'file' : 'template', hash, ...found.value }
}

/** Appends the non-empty drop-ins to the unit's text, as systemd does. */
function withDropIns(own: UnitFileText, dropIns: readonly FoundDropIn[]): Result<Texts, SubmissionError> {
  const texts = [own]
  const adding: string[] = []
  for (const { path, file } of dropIns) {
    if (file.kind === 'unreadable') return err({ ...file, kind: 'unreadable-file', path })
    const text = file.kind === 'text' ? file.text : ''
    const read = readOptions(text)
    if (read.ok && read.value.length === 0) continue
    texts.push({ path, text })
    adding.push(path)
  }
  return ok({ texts, dropIns: adding })
}

/** Whether a valid local file exists for the unit and differs from the stored text. */
export function localFileDiffers(
  files: UnitFiles,
  unit: Pick<UnitArgument, 'path' | 'name'>,
  existing: FleetUnit,
): boolean {
  const source = localSource(files, unit)
  return source.kind === 'found' && source.hash !== undefined && source.hash !== hashOptions(existing.options)
}

const isAbsent = (file: FileReadResult | undefined): boolean => file === undefined || file.kind === 'absent'
