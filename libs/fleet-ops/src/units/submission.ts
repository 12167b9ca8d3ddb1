/**
 * What has to be sent so that the named units are in the cluster: names × units in the cluster × files → steps.
 * All of the original's "look, then look again" rules in one place. Source: docs/rules/fleet.md §10.2.
 */
import { err, ok, type Result } from '@cluster/prelude'
import { findMachineOfCycles, isTargetState, type TargetState } from '@cluster/scheduler'
import {
  checkUnit,
  hashOptions,
  parseUnitFile,
  readOptions,
  readRequirements,
  renderOptions,
  type UnitFileText,
  type UnitOption,
  type UnitProblem,
  unrecognizedFleetKeys,
} from '@cluster/unit-file'
import { isGlobal, type ListedUnit } from '../cluster/cluster-snapshot.ts'
import {
  candidatePaths,
  type FoundDropIn,
  type FoundFile,
  isTemplate,
  siblingPath,
  templateOf,
  type UnitArgument,
  type UnitFiles,
} from '../files/unit-argument.ts'
import type { FileLine } from '../files/unit-source.ts'

/** The commands that bring units into the cluster. */
export type SubmittingVerb = 'submit' | 'load' | 'start'

export type SubmissionInput = {
  readonly verb: SubmittingVerb
  /** Whether a unit whose file differs is replaced. */
  readonly replace: boolean
  readonly units: readonly UnitArgument[]
  /** Units in the cluster by name: the named ones, and the templates of {@link templatesNeeded}. */
  readonly remote: ReadonlyMap<string, ListedUnit>
  readonly files: UnitFiles
}

export type SubmissionStep =
  /** Not in the cluster, or to be replaced there. */
  | {
      readonly kind: 'create' | 'replace'
      readonly unit: string
      readonly options: readonly UnitOption[]
      readonly isGlobal: boolean
    }
  /** In the cluster already; its content stays, though another was to take its place if `isRefused`. */
  | { readonly kind: 'keep'; readonly unit: ListedUnit; readonly isRefused?: true | undefined }

/** Something to be said of a unit that is sent all the same, or stays. `noticeText` says it. */
export type SubmissionNotice =
  | { readonly kind: 'problem'; readonly unit: string; readonly problem: UnitProblem }
  | { readonly kind: 'unknown-key'; readonly unit: string; readonly key: string }
  | { readonly kind: 'cr-lf'; readonly unit: string }
  | { readonly kind: 'with-drop-ins'; readonly unit: string; readonly paths: readonly string[] }
  /** The file says something else than the cluster has. */
  | { readonly kind: 'differs'; readonly unit: string; readonly path: string; readonly origin: Origin }
  /** The file says what the cluster has. */
  | { readonly kind: 'same'; readonly unit: string }
  /** It cannot be replaced as long as it is wanted so. */
  | { readonly kind: 'in-use'; readonly unit: string; readonly path: string; readonly targetState: string }
  /** An instance is replaced; the cluster's template stays, and is another. */
  | { readonly kind: 'template-stays'; readonly template: string; readonly path: string }

/** Why nothing is sent at all. `refusalText` says it. */
export type SubmissionError =
  | { readonly kind: 'unreadable-file'; readonly path: string; readonly why: string; readonly remedy: string }
  /** `line`: the one at fault, where there is one. */
  | {
      readonly kind: 'bad-unit'
      readonly unit: string
      readonly path: string
      readonly problem: UnitProblem
      readonly line?: FileLine | undefined
    }
  | { readonly kind: 'several-texts'; readonly unit: string; readonly paths: readonly string[] }
  | { readonly kind: 'cycle'; readonly units: readonly string[] }
  | { readonly kind: 'template-does-not-run'; readonly unit: string }
  /** There is neither unit nor file: the name may be mistyped. */
  | { readonly kind: 'no-unit'; readonly argument: UnitArgument }
  | { readonly kind: 'no-template'; readonly argument: UnitArgument; readonly template: string }
  /** There is no file to replace a unit with. */
  | { readonly kind: 'no-replacement'; readonly argument: UnitArgument; readonly template: string | undefined }

export type SubmissionPlan = {
  /** In the order of the arguments; those up to a refusal, if there is one. */
  readonly notices: readonly SubmissionNotice[]
  /** All steps, or why nothing is to be sent at all. */
  readonly outcome: Result<readonly SubmissionStep[], SubmissionError>
}

/** Which target states a command may replace a unit in. */
const replaceable: Readonly<Record<SubmittingVerb, readonly TargetState[]>> = {
  submit: ['inactive'],
  load: ['inactive', 'loaded'],
  start: ['inactive', 'loaded', 'launched'],
}

/** The templates that must be looked up in the cluster: of instances whose text is needed and has no file of its own. */
export function templatesNeeded({ units, remote, files, replace }: Omit<SubmissionInput, 'verb'>): readonly string[] {
  const templates = units
    .filter(({ name }) => replace || !remote.has(name))
    .filter((unit) => candidatePaths(unit).every((path) => isAbsent(files.files.get(path))))
    .map(({ name }) => templateOf(name))
  return [...new Set(templates.filter((template) => template !== undefined))]
}

/** What to send, decided as a whole: one bad unit and nothing is sent. */
export function planSubmission(input: SubmissionInput): SubmissionPlan {
  const notices: SubmissionNotice[] = []
  const steps: SubmissionStep[] = []
  for (const argument of input.units) {
    const unit = onePlace(input.files, argument)
    if (!unit.ok) return { notices, outcome: unit }
    const existing = input.remote.get(argument.name)
    const step =
      existing === undefined
        ? planCreate(input, unit.value, notices)
        : planExisting(input, unit.value, existing, notices)
    if (!step.ok) return { notices, outcome: step }
    steps.push(step.value)
  }
  const cycle = newCycle(steps)
  return { notices, outcome: cycle === undefined ? ok(steps) : err({ kind: 'cycle', units: cycle }) }
}

/** The unit with the one file that is meant; two that differ are one too many. */
function onePlace(files: UnitFiles, unit: UnitArgument): Result<UnitArgument, SubmissionError> {
  if (unit.otherPaths.length === 0) return ok(unit)
  const texts = new Map<string, string>()
  for (const path of candidatePaths(unit)) {
    const source = localSource(files, { ...unit, path })
    if (source.kind !== 'found' || source.origin !== 'file') continue
    const text = source.hash ?? path
    if (!texts.has(text)) texts.set(text, path)
  }
  const [path = unit.path, ...others] = texts.values()
  if (others.length === 0) return ok({ ...unit, path, otherPaths: [] })
  return err({ kind: 'several-texts', unit: unit.name, paths: [path, ...others] })
}

/** A circle of MachineOf among the units that would not be there without these steps (trap 40). */
function newCycle(steps: readonly SubmissionStep[]): readonly string[] | undefined {
  const sent = new Set(steps.flatMap((step) => (step.kind === 'keep' ? [] : [step.unit])))
  const units = steps.map((step) => (step.kind === 'keep' ? step.unit : { name: step.unit, options: step.options }))
  const cycles = findMachineOfCycles(
    units.map(({ name, options }) => ({ name, requirements: readRequirements(name, options) })),
  )
  return cycles.find((cycle) => cycle.some((name) => sent.has(name)))
}

type Step = Result<SubmissionStep, SubmissionError>

function planCreate(
  input: SubmissionInput,
  unit: UnitArgument,
  notices: SubmissionNotice[],
  kind: 'create' | 'replace' = 'create',
): Step {
  const { name } = unit
  const found = findTexts(input, unit, notices)
  if (!found.ok) return found
  const { texts, dropIns } = found.value
  const checked = checkUnit(name, texts)
  const isEmpty = !checked.ok && checked.error.kind === 'no-unit' && texts.every(saysNothing)
  if (!checked.ok && !isEmpty) return err(badUnit(unit, checked.error, texts))
  if (isTemplate(name) && input.verb !== 'submit') {
    // The daemon would say so, too, but only after the template has been created.
    return err({ kind: 'template-does-not-run', unit: name })
  }
  // The daemon refuses an empty unit, in words that scripts may know.
  if (!checked.ok) return ok({ kind, unit: name, options: [], isGlobal: false })
  const { options, warnings } = checked.value
  if (texts.some(({ text }) => typeof text === 'string' && text.includes('\r\n')))
    notices.push({ kind: 'cr-lf', unit: name })
  for (const key of unrecognizedFleetKeys(options)) notices.push({ kind: 'unknown-key', unit: name, key })
  for (const problem of warnings) {
    if (problem.kind !== 'unknown-key') notices.push({ kind: 'problem', unit: name, problem })
  }
  if (dropIns.length > 0) notices.push({ kind: 'with-drop-ins', unit: name, paths: dropIns })
  return ok({ kind, unit: name, options, isGlobal: isGlobal(name, options) })
}

const saysNothing = ({ text }: UnitFileText): boolean =>
  parseUnitFile(text).blocks.every(({ kind }) => kind === 'blank' || kind === 'comment' || kind === 'header')

function badUnit({ name, path }: UnitArgument, problem: UnitProblem, texts: readonly UnitFileText[]): SubmissionError {
  const { place } = problem
  const text = texts.find((file) => file.path === place?.path)?.text
  const words = typeof text === 'string' && place !== undefined ? text.split('\n')[place.line - 1]?.trim() : undefined
  const line = place && words !== undefined ? { file: place.path, line: place.line, text: words } : undefined
  return { kind: 'bad-unit', unit: name, path: place?.path ?? path, problem, line }
}

function planExisting(
  input: SubmissionInput,
  unit: UnitArgument,
  existing: ListedUnit,
  notices: SubmissionNotice[],
): Step {
  const { name, path } = unit
  const keep: Step = ok({ kind: 'keep', unit: existing })
  const source = localSource(input.files, unit)
  if (source.kind === 'refused') return err(source.refusal)
  const differs = source.kind === 'found' && source.hash !== hashOptions(existing.options)
  if (!input.replace) {
    if (differs) notices.push({ kind: 'differs', unit: name, path, origin: source.origin })
    return keep
  }
  if (source.kind === 'absent') return err({ kind: 'no-replacement', argument: unit, template: templateOf(name) })
  if (!differs) {
    notices.push({ kind: 'same', unit: name })
    return keep
  }
  const targetState = existing.targetState ?? 'inactive'
  const isReplaceable = isTargetState(targetState) && replaceable[input.verb].includes(targetState)
  // What cannot be read is refused before anything else.
  if (!isReplaceable && source.hash !== undefined) {
    notices.push({ kind: 'in-use', unit: name, path, targetState })
    return ok({ kind: 'keep', unit: existing, isRefused: true })
  }
  return planCreate(input, unit, notices, 'replace')
}

/** A unit's own text, then its drop-ins. */
type Texts = {
  readonly texts: readonly UnitFileText[]
  /** Paths of the drop-ins that add something. */
  readonly dropIns: readonly string[]
}

/**
 * Own file, else for an instance: template in the cluster, else template file in the same folder. Who replaces a unit
 * means the files here, so then the cluster's template comes last.
 */
function findTexts(
  { files, remote, replace }: SubmissionInput,
  unit: UnitArgument,
  notices: SubmissionNotice[],
): Result<Texts, SubmissionError> {
  const { name, path } = unit
  const source = localSource(files, unit)
  if (source.kind === 'refused') return err(source.refusal)
  const template = templateOf(name)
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
  /** `hash`: of its options; absent for a text that cannot be read. */
  | (Texts & { readonly kind: 'found'; readonly origin: Origin; readonly hash: string | undefined })
  | { readonly kind: 'refused'; readonly refusal: SubmissionError }

/** What the files here say of a unit. @param applies which of its drop-ins count */
function localSource(
  { files, dropIns }: UnitFiles,
  { path, name }: Pick<UnitArgument, 'path' | 'name'>,
  applies: (dropIn: FoundDropIn) => boolean = () => true,
): LocalSource {
  const template = templateOf(name)
  const isOwn = template === undefined || !isAbsent(files.get(path))
  const place = isOwn ? path : siblingPath(path, template)
  const file = files.get(place)
  if (file === undefined || file.kind === 'absent') return { kind: 'absent' }
  if (file.kind === 'unreadable') return { kind: 'refused', refusal: unreadable(place, file) }
  const found = withDropIns({ path: place, text: file.text }, (dropIns.get(path) ?? []).filter(applies))
  if (!found.ok) return { kind: 'refused', refusal: found.error }
  const read = found.value.texts.map(({ text }) => readOptions(text))
  const options = read.flatMap((each) => (each.ok ? each.value : []))
  const hash = read.every((each) => each.ok) ? hashOptions(options) : undefined
  return { kind: 'found', origin: isOwn ? 'file' : 'template', hash, ...found.value }
}

/** The unit with what its drop-ins add: to systemd they are further lines of the same sections. */
function withDropIns(own: UnitFileText, dropIns: readonly FoundDropIn[]): Result<Texts, SubmissionError> {
  const texts = [own]
  const adding: string[] = []
  for (const { path, file } of dropIns) {
    if (file.kind === 'unreadable') return err(unreadable(path, file))
    const text = file.kind === 'text' ? file.text : ''
    const read = readOptions(text)
    if (read.ok && read.value.length === 0) continue
    texts.push({ path, text })
    adding.push(path)
  }
  return ok({ texts, dropIns: adding })
}

/** Whether the files here say something else than the cluster has of a unit. */
export function localFileDiffers(
  files: UnitFiles,
  unit: Pick<UnitArgument, 'path' | 'name'>,
  existing: ListedUnit,
): boolean {
  const source = localSource(files, unit)
  return source.kind === 'found' && source.hash !== undefined && source.hash !== hashOptions(existing.options)
}

const unreadable = (path: string, { why, remedy }: FoundFile & { readonly kind: 'unreadable' }): SubmissionError => ({
  kind: 'unreadable-file',
  path,
  why,
  remedy,
})

const isAbsent = (file: FoundFile | undefined): boolean => file === undefined || file.kind === 'absent'
