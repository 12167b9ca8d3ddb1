/** Translates a stack of what-if questions into one scenario. All of them happen at once; a later one wins. */
import type { FleetUnit } from '@cluster/fleet-api'
import { err, nearestWords, ok, type Result } from '@cluster/prelude'
import { type ClusterChange, type Machine, withConstraints } from '@cluster/scheduler'
import type { UnitOption } from '@cluster/unit-file/internal'
import { parseCapacity, readRequirements } from '@cluster/unit-file/internal'
import { toPlacementFacts } from '../cluster/cluster-snapshot.ts'
import { findMachine, findUpMachine } from '../cluster/find-machine.ts'
import { parseLabelChanges, withLabelChanges } from '../cluster/label-changes.ts'
import { isTemplate, templateNameOfInstance } from '../files/unit-argument.ts'
import { storedUnitSource } from '../files/unit-source.ts'
import type { ClusterMirror } from '../mirror/cluster-mirror.ts'
import { createLoadOnlyCheck } from '../units/load-only.ts'
import { resolveMirroredName, unknownNameText } from '../units/resolve-names.ts'
import type { WhatIfScenario } from './prediction.ts'
import type { Question } from './questions.ts'
import { newIds, typicalCapacity, unitChanges, unitsAfterChanges } from './scenario-changes.ts'

/** A scenario, with the machines and units that its questions name. */
export type QuestionScenario = WhatIfScenario & {
  readonly lost: readonly string[]
  readonly drained: readonly string[]
  /** The machines that are new or changed, as they would be. */
  readonly machines: readonly Machine[]
  /** The units that are stopped or removed. */
  readonly stopped: readonly string[]
}

type Draft = {
  readonly snapshot: ClusterMirror
  /** The templates, patterns and applications so far. */
  readonly groupNames: string[]
  /** The machines that are up, with the changes so far. */
  readonly machines: Map<string, Machine>
  readonly lost: Set<string>
  readonly drained: Set<string>
  /** The changed units; `undefined` for a removed one. */
  readonly units: Map<string, FleetUnit | undefined>
  readonly moves: { readonly unit: string; readonly from: string | undefined; readonly to: string | undefined }[]
}

/** Looks up the arguments of the questions, and returns their changes. The error is a one-line message. */
export function planQuestions(
  questions: readonly Question[],
  snapshot: ClusterMirror,
): Result<QuestionScenario, string> {
  const before = new Map(snapshot.state.machines.map((machine) => [machine.id, machine]))
  const draft: Draft = {
    snapshot,
    groupNames: [],
    machines: new Map(before),
    lost: new Set(),
    drained: new Set(),
    units: new Map(),
    moves: [],
  }
  for (const question of questions) {
    const problem = take(draft, question)
    if (problem !== undefined) return err(problem)
  }
  const lost = [...draft.lost]
  const drained = [...draft.drained].filter((id) => !draft.lost.has(id))
  const machines = [...draft.machines.values()].filter((machine) => before.get(machine.id) !== machine)
  const put = [...draft.units.values()].filter((unit) => unit !== undefined)
  const removed = [...draft.units].flatMap(([name, unit]) => (unit === undefined ? name : []))
  const ofUnits = draft.units.size === 0 ? [] : unitChanges(snapshot, put, removed)
  const staying = machines.filter(({ id, isDrained }) => !draft.lost.has(id) && !draft.drained.has(id) && !isDrained)
  return ok({
    changes: [
      ...staying.map((machine) => ({ kind: 'put-machine', machine }) as const),
      ...ofUnits,
      ...moveChanges(draft, ofUnits),
    ],
    sources: new Map(put.map((unit) => [unit.name, storedUnitSource(unit)])),
    lost,
    drained,
    machines,
    stopped: [...removed, ...put.flatMap(({ name, targetState }) => (targetState === 'loaded' ? name : []))],
  })
}

/** Adds one question to the draft. Returns why it does not apply, if it does not. */
function take(draft: Draft, { kind, args }: Question): string | undefined {
  const { machines, lost, drained, units } = draft
  const known = draft.snapshot.knownMachines
  const [first = '', ...rest] = args
  switch (kind) {
    case 'lose':
    case 'drain':
      return eachMachine(draft, args, ({ id }) => void (kind === 'lose' ? lost : drained).add(id))
    case 'cordon':
      return eachMachine(draft, args, (machine) => void machines.set(machine.id, { ...machine, isCordoned: true }))
    case 'uncordon':
      return eachMachine(draft, args, (machine) => {
        drained.delete(machine.id)
        machines.set(machine.id, { ...machine, isCordoned: false, isDrained: false })
      })
    case 'add':
      return label(draft, { id: newIds(1, new Set(machines.keys()))[0] ?? '', metadata: {} }, args)
    case 'recover': {
      const found = findMachine(first, known)
      if (!found.ok && !/^[\da-f]{32}$/.test(first)) return found.error
      const { id, metadata } = found.ok ? found.value : { id: first, metadata: {} }
      lost.delete(id)
      return label(draft, machines.get(id) ?? { id, metadata, isCordoned: known.get(id)?.cordon !== undefined }, rest)
    }
    case 'relabel':
      return eachMachine(draft, [first], (machine) => label(draft, machine, rest))
    case 'start':
    case 'stop':
      return eachUnit(draft, args, kind, (unit) => {
        if (isTemplate(unit.name)) return `${unit.name} is a template; name an instance of it`
        if (kind === 'start' || unit.targetState === 'launched')
          units.set(unit.name, { ...unit, targetState: kind === 'start' ? 'launched' : 'loaded' })
        return undefined
      })
    case 'remove':
      return eachUnit(draft, args, kind, ({ name }) => void units.set(name, undefined))
    case 'edit':
      return eachUnit(draft, [first], kind, (unit) => {
        const options = editOptions(unit, rest)
        if (!options.ok) return options.error
        units.set(unit.name, { ...unit, options: options.value })
        return undefined
      })
    case 'move':
      return eachUnit(draft, [first], kind, ({ name: unit, machineId: from }) => {
        const to = rest[0] === undefined ? undefined : findUpMachine(rest[0], known)
        if (to?.ok === false) return to.error
        draft.moves.push({ unit, from, to: to?.value.id })
        return undefined
      })
    default:
      return kind satisfies never
  }
}

function eachMachine(
  { snapshot, machines }: Draft,
  args: readonly string[],
  change: (machine: Machine) => string | undefined,
): string | undefined {
  for (const arg of args) {
    const at = arg.indexOf('=')
    const found = at !== -1 || machines.has(arg) ? undefined : findMachine(arg, snapshot.knownMachines)
    const id = found?.ok ? found.value.id : arg
    const selected = [...machines.values()].filter((machine) =>
      at === -1 ? machine.id === id : machine.metadata[arg.slice(0, at)] === arg.slice(at + 1),
    )
    if (found?.ok === false) return found.error
    if (selected.length === 0) return at === -1 ? `${arg} is down already` : `no machine that is up has ${arg}`
    const problem = selected.map(change).find((each) => each !== undefined)
    if (problem !== undefined) return problem
  }
  return undefined
}

/** Each template, pattern or application costs a pass over all units, and any viewer may ask. */
const groupNamesMax = 32

/** The units that the command `kind` would change for these arguments. */
function expandNames({ snapshot, groupNames }: Draft, args: readonly string[], kind: Question['kind']) {
  const names: string[] = []
  for (const arg of args) {
    if (arg.length > 256) return err('the name of a unit has at most 256 characters')
    const found = resolveMirroredName(snapshot, arg, kind === 'remove')
    if (found.kind !== 'unit' || arg.endsWith('@')) groupNames.push(arg)
    if (groupNames.length > groupNamesMax)
      return err(`name at most ${groupNamesMax} templates, patterns or applications`)
    if (found.kind === 'unit') names.push(found.name)
    else if (!found.exists) return err(unknownNameText(found))
    else {
      const isLoadOnly = createLoadOnlyCheck([...snapshot.units.values()], snapshot.applications)
      for (const unit of found.units) if (kind !== 'start' || !isLoadOnly(unit)) names.push(unit.name)
    }
  }
  const isAmbiguous = (kind === 'edit' || kind === 'move') && names.length !== 1
  return isAmbiguous ? err(`${kind} needs one unit, and ${args[0]} has ${names.length}`) : ok(new Set(names))
}

/** For `start`, a new instance of a stored template counts too. */
function eachUnit(
  draft: Draft,
  args: readonly string[],
  kind: Question['kind'],
  change: (unit: FleetUnit) => string | undefined,
): string | undefined {
  const { snapshot, units } = draft
  const find = (name: string) => (units.has(name) ? units.get(name) : snapshot.units.get(name))
  const names = expandNames(draft, args, kind)
  if (!names.ok) return names.error
  for (const name of names.value) {
    const template = kind === 'start' ? find(templateNameOfInstance(name) ?? '') : undefined
    const unit = find(name) ?? (template && { name, options: template.options })
    if (unit === undefined) {
      const near = nearestWords(name, snapshot.units.keys()).filter((each) => each !== name)
      return `there is no unit ${name}${near.length === 0 ? '' : `; did you mean ${near.slice(0, 3).join(', ')}?`}`
    }
    const problem = change(unit)
    if (problem !== undefined) return problem
  }
  return undefined
}

/** A machine that is new or returns has the typical size, unless `+NAME=AMOUNT` says otherwise. */
function label({ machines, snapshot }: Draft, machine: Machine, args: readonly string[]): string | undefined {
  const amounts = parseCapacity(args.filter((arg) => arg.startsWith('+')).map((arg) => arg.slice(1)))
  if (!amounts.ok) return amounts.error
  const size = machines.has(machine.id) ? machine.capacity : typicalCapacity(snapshot)
  const capacity = Object.keys(amounts.value).length === 0 ? size : { ...size, ...amounts.value }
  const changes = parseLabelChanges(
    machine.id,
    args.filter((arg) => !arg.startsWith('+')),
  )
  if (!changes.ok) return changes.error
  machines.set(machine.id, { ...withLabelChanges(machine, changes.value), capacity })
  return undefined
}

/** Values are compared by their meaning, so that `-MachineOf=db@1.service` drops `MachineOf=db@%i.service`. */
function editOptions({ name, options }: FleetUnit, args: readonly string[]): Result<readonly UnitOption[], string> {
  const section = 'X-Fleet'
  const meaningOf = (...some: readonly UnitOption[]): string =>
    JSON.stringify(readRequirements(name, some), (_key, value) => (value instanceof Map ? [...value] : value))
  let edited = options
  for (const arg of args) {
    const [, minus, key, value] = /^(-?)([A-Za-z][\w-]*)(?:=(.*))?$/.exec(arg) ?? []
    if (key === undefined || (minus === '' && value === undefined))
      return err(`${arg} is neither a line of [X-Fleet], such as MachineMetadata=disk=ssd, nor -KEY or -KEY=VALUE`)
    if (minus === '') {
      edited = [...edited, { section, name: key, value: value ?? '' }]
      continue
    }
    const dropped = meaningOf({ section, name: key, value: value ?? '' })
    const isDropped = (option: UnitOption): boolean =>
      (option.name === key && (value === undefined || option.value === value)) ||
      (value !== undefined && dropped !== meaningOf() && meaningOf(option) === dropped)
    const kept = edited.flatMap((option) => {
      if (option.section !== section) return option
      if (isDropped(option)) return []
      const words = option.value.split(/\s+/)
      const others = words.filter((word) => !isDropped({ ...option, value: word }))
      return others.length === words.length ? option : { ...option, value: others.join(' ') }
    })
    if (kept.length === edited.length && kept.every((option, at) => option === edited[at]))
      return err(`${name} has no ${arg.slice(1)} in [X-Fleet]`)
    edited = kept
  }
  return ok(edited)
}

/** As with `fleetctl move --leave-data`, a unit's home does not keep it. */
function moveChanges({ snapshot, moves }: Draft, before: readonly ClusterChange[]): readonly ClusterChange[] {
  if (moves.length === 0) return []
  return withConstraints(unitsAfterChanges(snapshot, before), { ...toPlacementFacts(snapshot), moves })
    .filter(({ constraints }) => constraints?.move !== undefined)
    .map((unit) => ({ kind: 'put-unit', unit: { ...unit, constraints: { ...unit.constraints, home: undefined } } }))
}
