/** Suggests the smallest changes that would let an unplaced unit run. Each is checked with a dry run first. */

import { getOrCreate, groupBy } from '@cluster/prelude'
import { matchGlob } from '@cluster/unit-file'
import type { DryRun } from '../dry-run.ts'
import type { ClusterChange, Machine, Unit } from '../model.ts'
import { compareUtf8 } from '../order.ts'
import type { Planner } from '../planner.ts'
import { replacedMachineId } from '../rules/constraints.ts'
import type { PlacementVerdict } from '../rules/verdict.ts'

/** A suggested action. `remedyText` renders it. */
export type RemedyAction =
  | { readonly kind: 'uncordon'; readonly machine: string }
  /** Adds the missing `metadata` to the machine. */
  | { readonly kind: 'relabel'; readonly machine: string; readonly metadata: Machine['metadata'] }
  | { readonly kind: 'start-peer'; readonly peer: string }
  /** Removes from `unit` the `Conflicts=` globs that match `other`. */
  | {
      readonly kind: 'drop-conflict'
      readonly unit: string
      readonly other: string
      readonly globs: readonly string[]
      readonly declaredBy: 'this-unit' | 'other-unit'
    }
  | { readonly kind: 'drop-peer'; readonly unit: string; readonly peer: string }
  | { readonly kind: 'drop-machine-id'; readonly unit: string; readonly required: string }
  /** Adds a machine. `machine` is set if the unit's `MachineID=` requires a particular one. */
  | { readonly kind: 'add-machine'; readonly machine?: string | undefined; readonly metadata: Machine['metadata'] }

/** A suggested action that a dry run has shown to place the unit. */
export type Remedy = RemedyAction & {
  /** The size of the change: the number of labels for `relabel`, otherwise 1. */
  readonly size: number
  /** The action as a change for the planner. The ID of an added machine is a placeholder. */
  readonly change: ClusterChange
  /** The result of the dry run. Its `moves` include the unit that this remedy places. */
  readonly outcome: DryRun
}

/** Limits of the search for remedies. */
export type RemedySearchLimits = {
  /** Maximum number of remedies to return. Default 5. */
  readonly most?: number | undefined
  /** Maximum number of dry runs; the smallest changes are tried first. Default 100. */
  readonly tries?: number | undefined
  /** Maximum number of dry runs for one kind of remedy, so that a large cluster gets to every kind. Default `tries`. */
  readonly triesPerKind?: number | undefined
}

/**
 * Returns single changes that would place the unit. They are sorted by the number of other units that they leave
 * unplaced, then by kind, `size` and number of moves. The result is empty if the unit is placed, global or inactive, or
 * if only several changes together would help.
 * @param planner is left unchanged
 */
export function findRemedies(
  planner: Planner,
  unitName: string,
  { most = 5, tries = 100, triesPerKind = tries }: RemedySearchLimits = {},
): readonly Remedy[] {
  const unit = planner.unitByName(unitName)
  if (unit === undefined || !planner.isUnplaced(unitName)) return []
  const found: Remedy[] = []
  const outcomes = new Map<string, DryRun>()
  const byKind = groupBy(ideasFor(unit, planner), ({ kind }) => kind)
  for (const idea of [...byKind.values()].flatMap((ideas) => ideas.slice(0, triesPerKind)).slice(0, tries)) {
    // Dropping a glob costs a step per unit that it matches, and is one change for all these units.
    const key = remedyText(idea.kind === 'drop-conflict' ? { ...idea, other: '' } : idea)
    const outcome = getOrCreate(outcomes, key, () => planner.attempt([idea.change]))
    if (outcome.noLongerUnplaced.includes(unitName)) found.push({ ...idea, outcome })
  }
  return found.sort(bySize).slice(0, most)
}

/** Renders a remedy: `relabel m3 disk=ssd`. */
export function remedyText(repair: RemedyAction): string {
  switch (repair.kind) {
    case 'uncordon':
      return `uncordon ${repair.machine}`
    case 'relabel':
      return `relabel ${repair.machine} ${labelsOf(repair.metadata).join(' ')}`
    case 'start-peer':
      return `start ${repair.peer}`
    case 'drop-conflict': {
      const conflicts = `Conflicts=${repair.globs.join(' ')}`
      return repair.declaredBy === 'this-unit'
        ? `drop the conflict with ${repair.other}: ${conflicts} of ${repair.unit}`
        : `drop the conflict that ${repair.unit} declares: ${conflicts}`
    }
    case 'drop-peer':
      return `drop MachineOf=${repair.peer} from ${repair.unit}`
    case 'drop-machine-id':
      return `drop MachineID=${repair.required} from ${repair.unit}`
    case 'add-machine': {
      const labels = labelsOf(repair.metadata)
      const machine = repair.machine === undefined ? 'one more machine' : `bring back machine ${repair.machine}`
      return labels.length === 0 ? machine : `${machine} with ${labels.join(' ')}`
    }
    default:
      return repair satisfies never
  }
}

const labelsOf = (metadata: Machine['metadata']): readonly string[] =>
  Object.entries(metadata).map(([key, value]) => `${key}=${value}`)

type Idea = RemedyAction & Pick<Remedy, 'size' | 'change'>

const order = [
  'uncordon',
  'relabel',
  'start-peer',
  'drop-conflict',
  'drop-peer',
  'drop-machine-id',
  'add-machine',
] as const satisfies readonly Remedy['kind'][]

function bySize(one: Remedy, other: Remedy): number {
  const harm = ({ kind, size, outcome }: Remedy): readonly number[] => [
    outcome.newlyUnplaced.length,
    order.indexOf(kind),
    size,
    outcome.moves.length,
  ]
  const [mine, theirs] = [harm(one), harm(other)]
  const difference = mine.map((value, index) => value - (theirs[index] ?? 0)).find((each) => each !== 0)
  return difference ?? compareUtf8(remedyText(one), remedyText(other))
}

/** The candidate changes without duplicates: by kind, then for the machines that fail the fewest rules, then by size. */
function ideasFor(unit: Unit, planner: Planner): readonly Idea[] {
  const machines = new Map(planner.machines().map((machine) => [machine.id, machine]))
  const ideas = new Map<string, { readonly idea: Idea; readonly failures: number }>()
  for (const { machine: id, verdict } of planner.ableToRun(unit.name)) {
    const machine = machines.get(id)
    const idea = machine && ideaFor(unit, verdict, machine, planner)
    if (idea === undefined) continue
    const [text, failures] = [remedyText(idea), planner.failedRules(unit.name, id).length]
    if (failures < (ideas.get(text)?.failures ?? Number.POSITIVE_INFINITY)) ideas.set(text, { idea, failures })
  }
  const sorted = [...ideas.values()].sort(
    (one, other) =>
      order.indexOf(one.idea.kind) - order.indexOf(other.idea.kind) ||
      one.failures - other.failures ||
      one.idea.size - other.idea.size,
  )
  return [...sorted.map(({ idea }) => idea), oneMoreMachine(unit, machines)]
}

function ideaFor(unit: Unit, verdict: PlacementVerdict, machine: Machine, { unitByName }: Planner): Idea | undefined {
  const { requirements } = unit
  switch (verdict.kind) {
    case 'cordoned': {
      const change = { kind: 'put-machine', machine: { ...machine, isCordoned: false } } as const
      return { kind: 'uncordon', machine: machine.id, size: 1, change }
    }
    case 'metadata': {
      const metadata = firstAllowed(verdict.missing.map(({ key, allowed }) => [key, allowed]))
      const relabelled = { ...machine, metadata: { ...machine.metadata, ...metadata } }
      const change = { kind: 'put-machine', machine: relabelled } as const
      return { kind: 'relabel', machine: machine.id, metadata, size: Object.keys(metadata).length, change }
    }
    case 'secret-only': {
      const metadata = metadataOfPairs(verdict.missing)
      const labels = {
        metadata: { ...machine.metadata, ...metadata },
        apiMetadata: { ...machine.apiMetadata, ...metadata },
      }
      const change = { kind: 'put-machine', machine: { ...machine, ...labels } } as const
      return { kind: 'relabel', machine: machine.id, metadata, size: verdict.missing.length, change }
    }
    case 'peer-missing': {
      const peer = unitByName(verdict.peer)
      if (peer?.targetState === 'inactive') {
        const change = { kind: 'put-unit', unit: { ...peer, targetState: 'launched' } } as const
        return { kind: 'start-peer', peer: peer.name, size: 1, change }
      }
      const machineOf = requirements.machineOf.filter((name) => name !== verdict.peer)
      return { kind: 'drop-peer', unit: unit.name, peer: verdict.peer, ...edit(unit, { machineOf }) }
    }
    case 'conflict': {
      const { declaredBy } = verdict
      const [carrier, other] = declaredBy === 'this-unit' ? [unit, verdict.unit] : [unitByName(verdict.unit), unit.name]
      if (carrier === undefined) return undefined
      const globs = carrier.requirements.conflicts.filter((glob) => matchGlob(glob, other))
      const conflicts = carrier.requirements.conflicts.filter((glob) => !globs.includes(glob))
      return { kind: 'drop-conflict', unit: carrier.name, other, globs, declaredBy, ...edit(carrier, { conflicts }) }
    }
    case 'machine-id': {
      const { required } = verdict
      return { kind: 'drop-machine-id', unit: unit.name, required, ...edit(unit, { machineId: undefined }) }
    }
    case 'resource':
    case 'filter':
    case 'home':
    case 'port':
    case 'unsupported':
    case 'avoided':
    case 'replace':
    case 'fits':
    case 'machine-gone':
      return undefined
    default:
      return verdict satisfies never
  }
}

function edit(unit: Unit, requirements: Partial<Unit['requirements']>): Pick<Idea, 'size' | 'change'> {
  const changed = { ...unit, requirements: { ...unit.requirements, ...requirements } }
  return { size: 1, change: { kind: 'put-unit', unit: changed } }
}

/** A new machine that meets the unit's metadata requirements, with the ID of its lost home or from `MachineID=`. */
function oneMoreMachine({ requirements, constraints }: Unit, machines: ReadonlyMap<string, Machine>): Idea {
  const metadata = firstAllowed([...requirements.metadata])
  const home = constraints?.home?.machine
  const mayReturn = home !== undefined && !machines.has(home) && !home.endsWith(replacedMachineId(''))
  const machineId = mayReturn ? home : requirements.machineId
  let id = machineId ?? 'one-more-machine'
  while (machineId === undefined && machines.has(id)) id += '-'
  const change = { kind: 'put-machine', machine: { id, metadata } } as const
  return { kind: 'add-machine', machine: machineId, metadata, size: 1, change }
}

const metadataOfPairs = (pairs: readonly string[]): Machine['metadata'] =>
  Object.fromEntries(pairs.map((pair) => [pair.slice(0, pair.indexOf('=')), pair.slice(pair.indexOf('=') + 1)]))

/** Metadata that meets requirements, with the first allowed value of each key. */
const firstAllowed = (required: readonly (readonly [key: string, allowed: readonly string[]])[]): Machine['metadata'] =>
  Object.fromEntries(required.flatMap(([key, [value]]) => (value === undefined ? [] : [[key, value]])))
