/**
 * Builds the units of a view from their objects, texts and other keys. A unit whose object or text cannot be decoded
 * still exists. Source: docs/rules/fleet.md §4 "Reading rules", traps 2, 6, 7, 56.
 */
import type { Key, KvEntry } from '@cluster/kv'
import { err, excerpt, ok, type Result } from '@cluster/prelude'
import { createTriggerAffinity, type TargetState } from '@cluster/scheduler'
import { checkUnitName, parseFleetName, readOptions, readRequirements, type UnitOption } from '@cluster/unit-file'
import { forEachYielding, type Yielding } from '../yielding.ts'
import type { ClusterView, KeyRevision, RegistryUnit, UnreadableUnit } from './cluster-view.ts'
import { decodeEndedRun, decodeJobObject, decodeUnitText } from './codec.ts'
import type { ParsedKey } from './keyspace.ts'
import { createSnapshotMap } from './snapshot-map.ts'
import { type DecodeError, sanitizeLine } from './stored-value.ts'
import type { ViewProblems } from './view-problems.ts'

/** The kinds of keys in a unit's directory that are garbage if the unit has no object. */
const leftoverKinds = ['heartbeat', 'target', 'target-state', 'ended', 'came-from'] as const
type JobKind = 'job-object' | (typeof leftoverKinds)[number]
type Job = Map<JobKind, KvEntry>

export type UnitKey = Extract<ParsedKey, { readonly kind: JobKind | 'unit-text' }>

export type ViewUnits = {
  /** Applies the current entry of a key; `undefined` means deleted. */
  readonly take: (meaning: UnitKey, entry: KvEntry | undefined) => void
  /** Rebuilds the units whose keys have changed, and returns their names. */
  readonly settle: (batchSize: number) => Yielding<ReadonlySet<string>>
  readonly snapshot: () => Pick<ClusterView, 'units' | 'unreadableUnits'>
  /** Keys of units that have no object. */
  readonly leftovers: (at: (key: Key) => KeyRevision) => ClusterView['leftovers']
  /** Hashes of texts that no unit refers to. */
  readonly unusedTexts: () => ReadonlySet<string>
}

type ParsedText = { readonly text: string; readonly options: readonly UnitOption[] }

export function createViewUnits({ report, usable }: ViewProblems): ViewUnits {
  const jobs = new Map<string, Job>()
  /** Parsed texts by hash. The value is `undefined` if the text exists but cannot be parsed. */
  const texts = new Map<string, ParsedText | undefined>()
  const users = createTextUsers()
  const leftoverUnits = new Set<string>()
  const unusedTexts = new Set<string>()
  const units = createSnapshotMap<string, RegistryUnit>()
  /** Each unit's explicit requirements, cached until its text changes. */
  const parsed = new Map<string, Pick<RegistryUnit, 'options' | 'requirements'>>()
  const affinity = createTriggerAffinity()
  const unreadableUnits = createSnapshotMap<string, UnreadableUnit>()
  let stale = new Set<string>()
  let staleTexts = new Set<string>()

  const takeJobPart = (unit: string, kind: JobKind, entry: KvEntry | undefined): void => {
    const job: Job = jobs.get(unit) ?? new Map()
    if (entry === undefined) job.delete(kind)
    else job.set(kind, entry)
    if (job.size === 0) jobs.delete(unit)
    else jobs.set(unit, job)
    stale.add(unit)
  }

  const use = (unit: string, hash: string | undefined): void => {
    for (const changed of users.use(unit, hash)) staleTexts.add(changed)
  }

  const readUnit = (name: string, stored: KvEntry, job: Job): RegistryUnit | UnreadableUnit => {
    const machine = job.get('target')?.value
    const targetState = job.get('target-state')
    const object = usable(stored, decodeJobObject)
    use(name, object?.name === name ? object.hash : undefined)
    if (object === undefined) return { name, machine, problem: 'its object cannot be read' }
    if (object.name !== name) {
      // The unit's other keys are found by the directory name, so a different name in the object is invalid.
      report(stored.key, `"Name" is "${excerpt(object.name)}", unlike the key`)
      return { name, machine, problem: 'its object names another unit' }
    }
    const named = checkUnitName(name)
    if (!named.ok) {
      report(stored.key, named.error.message)
      return { name, machine, problem: named.error.message }
    }
    const text = texts.get(object.hash)
    if (text === undefined) {
      const problem = texts.has(object.hash) ? 'its text cannot be parsed' : `its text ${object.hash} is missing`
      report(stored.key, problem)
      return { name, machine, problem }
    }
    if (targetState !== undefined && targetStateOf(targetState.value) === undefined) {
      report(targetState.key, `"${excerpt(targetState.value)}" is no target state; the unit counts as inactive`)
    }
    const isTemplate = parseFleetName(name)?.isTemplate === true
    if (isTemplate && targetState !== undefined && targetState.value !== 'inactive') {
      report(targetState.key, 'a template is never loaded; it counts as inactive')
    }
    const before = parsed.get(name)
    const { options } = text
    const requirements = before?.options === options ? before.requirements : readRequirements(name, options)
    parsed.set(name, { options, requirements })
    const [endedEntry, cameFrom] = [job.get('ended'), job.get('came-from')]
    const ended = endedEntry && usable(endedEntry, decodeEndedRun)
    return {
      name,
      hash: object.hash,
      text: text.text,
      options,
      requirements,
      ...readTargetState(isTemplate && targetState !== undefined ? 'inactive' : targetState?.value),
      machine,
      heartbeat: job.get('heartbeat')?.value,
      cameFrom: cameFrom && sanitizeLine(cameFrom.value),
      ended: ended?.hash === object.hash ? ended : undefined,
    }
  }

  const settleUnit = (name: string): void => {
    const job = jobs.get(name)
    const object = job?.get('job-object')
    for (const entry of [job?.get('target-state'), job?.get('ended')]) {
      if (entry !== undefined) report(entry.key, undefined)
    }
    if (object === undefined) use(name, undefined)
    const found = job && object && readUnit(name, object, job)
    const unit = found !== undefined && 'hash' in found ? found : undefined
    affinity.take(name, unit)
    if (unit !== undefined) units.set(name, unit)
    else {
      units.delete(name)
      parsed.delete(name)
    }
    if (found !== undefined && 'problem' in found) unreadableUnits.set(name, found)
    else unreadableUnits.delete(name)
    if (object === undefined && job !== undefined) leftoverUnits.add(name)
    else leftoverUnits.delete(name)
  }

  return {
    take(meaning, entry) {
      if (meaning.kind !== 'unit-text') return takeJobPart(meaning.unit, meaning.kind, entry)
      const { hash } = meaning
      if (entry === undefined) texts.delete(hash)
      else texts.set(hash, usable(entry, parseText))
      staleTexts.add(hash)
      for (const unit of users.of(hash)) stale.add(unit)
    },
    *settle(batchSize) {
      const touched = stale
      stale = new Set()
      yield* forEachYielding(touched, batchSize, settleUnit)
      for (const name of affinity.triggersAffectedBy(touched)) {
        const unit = units.get(name)
        const requirements = affinity.effectiveRequirements(name)
        if (unit === undefined || requirements === undefined) continue
        if (unit.requirements.machineOf.join(' ') === requirements.machineOf.join(' ')) continue
        units.set(name, { ...unit, requirements })
        touched.add(name)
      }
      for (const hash of staleTexts) {
        if (texts.has(hash) && users.of(hash).size === 0) unusedTexts.add(hash)
        else unusedTexts.delete(hash)
      }
      staleTexts = new Set()
      return touched
    },
    snapshot: () => ({ units: units.snapshot(), unreadableUnits: unreadableUnits.snapshot() }),
    leftovers: (at) =>
      new Map(
        Array.from(leftoverUnits, (unit) => {
          const job = jobs.get(unit)
          const keys = leftoverKinds.flatMap((kind) => job?.get(kind) ?? []).map(({ key }) => at(key))
          return [unit, { machine: job?.get('target')?.value, keys }]
        }),
      ),
    unusedTexts: () => unusedTexts,
  }
}

/** An index from each text's hash to the units that refer to it. */
function createTextUsers() {
  const users = new Map<string, Set<string>>()
  const hashOfUser = new Map<string, string>()
  const nobody: ReadonlySet<string> = new Set()
  return {
    of: (hash: string): ReadonlySet<string> => users.get(hash) ?? nobody,
    /** Sets the text that a unit refers to, or none. Returns the hashes whose set of users has changed. */
    use(unit: string, hash: string | undefined): readonly string[] {
      const before = hashOfUser.get(unit)
      if (before === hash) return []
      if (before !== undefined) {
        const others = users.get(before)
        others?.delete(unit)
        if (others?.size === 0) users.delete(before)
      }
      if (hash === undefined) hashOfUser.delete(unit)
      else {
        hashOfUser.set(unit, hash)
        users.set(hash, (users.get(hash) ?? new Set()).add(unit))
      }
      return [before, hash].filter((changed) => changed !== undefined)
    },
  }
}

function parseText(value: string): Result<ParsedText, DecodeError> {
  const text = decodeUnitText(value)
  if (!text.ok) return text
  const options = readOptions(text.value)
  return options.ok ? ok({ text: text.value, options: options.value }) : err({ message: options.error.message })
}

const targetStateOf = (text: string): TargetState | undefined =>
  text === 'inactive' || text === 'loaded' || text === 'launched' ? text : undefined

function readTargetState(text: string | undefined): Pick<RegistryUnit, 'targetState' | 'unknownTargetState'> {
  if (text === undefined) return {}
  const targetState = targetStateOf(text)
  return targetState === undefined ? { unknownTargetState: sanitizeLine(text) } : { targetState }
}
