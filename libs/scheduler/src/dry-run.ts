/** Dry run: applies changes to the planner's model, plans, and rolls everything back. */

import { compareUtf8 } from '@cluster/prelude'
import type { ClusterModel } from './indexes/cluster-model.ts'
import type { UnitEntry } from './indexes/entries.ts'
import type { MachineLoadChanges } from './indexes/machine-table.ts'
import type { ClusterChange, Unit } from './model.ts'
import type { EngineTask } from './rules/reason.ts'

/** The result of planning after a change. */
export type ReplanResult = {
  /** In execution order; the same tasks that `planCluster` returns for the changed state. */
  readonly tasks: readonly EngineTask[]
  /** Units that should run and have lost their live machine, or are new and found none. In name order. */
  readonly newlyUnplaced: readonly string[]
  /** Units that were unplaced and now have a machine, should no longer run, or were removed. In name order. */
  readonly noLongerUnplaced: readonly string[]
}

/** The result of a dry run. */
export type DryRun = ReplanResult & {
  /** Units that would get another machine, in task order. `from` is absent if the unit had none. */
  readonly moves: readonly { readonly unit: string; readonly from?: string | undefined; readonly to: string }[]
  /**
   * Machines whose number of units, including global ones, would change, in ID order. `before` or `after` is absent if
   * the machine does not exist then.
   */
  readonly loads: readonly {
    readonly machine: string
    readonly before?: number | undefined
    readonly after?: number | undefined
  }[]
}

/**
 * Plans the changes. `rollBack` restores the model; without that call the changes stand.
 * @param plan plans the model's current state
 */
export function beginDryRun(
  model: ClusterModel,
  changes: readonly ClusterChange[],
  plan: () => ReplanResult,
): { readonly outcome: DryRun; readonly rollBack: () => void } {
  const { dirty, machines, stored, units } = model
  const { review } = dirty
  const orphans = [...stored.orphans]
  const toReview = Array.from(review.members, ({ unit }) => unit.name)
  // A changed unit gets a new entry object, so these units are tracked by name.
  const named = new Map(
    changes.flatMap((change) => unitOf(change) ?? []).map((name) => [name, units.byName(name)?.storedMachine]),
  )
  const loadsBefore: MachineLoadChanges = new Map()
  const storedBefore = new Map<UnitEntry, string | undefined>()

  machines.trackLoads(loadsBefore)
  const back = changes.map((change) => {
    const inverse = { change: inverseOf(model, change), sequence: units.byName(unitOf(change) ?? '')?.sequence }
    model.apply(change)
    return inverse
  })
  stored.noteChanges(storedBefore)
  const replan = plan()
  stored.noteChanges(undefined)
  const moves: DryRun['moves'][number][] = []
  const noteMove = (entry: UnitEntry | undefined, from: string | undefined): void => {
    const to = entry?.storedMachine
    if (entry !== undefined && to !== undefined && to !== from) moves.push({ unit: entry.unit.name, from, to })
  }
  for (const [name, from] of named) noteMove(units.byName(name), from)
  for (const [entry, from] of storedBefore) if (!named.has(entry.unit.name)) noteMove(entry, from)
  const outcome = { ...replan, moves, loads: changedLoads(loadsBefore, model) }
  machines.trackLoads(undefined)

  const rollBack = (): void => {
    for (const { change, sequence } of back.toReversed()) model.apply(change, sequence)
    for (const [entry, machine] of storedBefore) if (!named.has(entry.unit.name)) restore(model, entry, machine)
    for (const [name, machine] of named) {
      const entry = units.byName(name)
      if (entry !== undefined) restore(model, entry, machine)
    }
    // Also restore the queue of units whose placement must be checked. Units that were rolled back onto a
    // lost machine stay queued, because they must leave it.
    const stranded = [...review.members].filter(
      ({ machine }) => machine !== undefined && machines.byId(machine) === undefined,
    )
    review.clear()
    for (const entry of stranded) review.add(entry)
    for (const name of [...toReview, ...named.keys()]) {
      const entry = units.byName(name)
      if (entry !== undefined) review.add(entry)
    }
    stored.updateUnplaced()
    stored.orphans.clear()
    for (const [unit, machine] of orphans) stored.orphans.set(unit, machine)
  }
  return { outcome, rollBack }
}

/** Puts a unit back on its previous machine, in the model's copy of the registry and in the plan under construction. */
function restore(model: ClusterModel, entry: UnitEntry, machine: string | undefined): void {
  if (entry.storedMachine === machine) return
  // If the previous machine is lost, the unit stays assigned to it in the registry copy, but is pending in the plan.
  const isThere =
    machine !== undefined &&
    (entry.isGlobal ||
      entry.unit.constraints?.isHeld === true ||
      model.machines.byId(machine) !== undefined ||
      model.stored.mayBeAlive(machine))
  model.move(entry, isThere ? machine : undefined)
  model.store(entry, machine)
}

const unitOf = (change: ClusterChange): string | undefined => {
  if (change.kind === 'put-unit') return change.unit.name
  return change.kind === 'remove-unit' ? change.unit : undefined
}

/** The change that undoes `change`. It does not restore placements. */
function inverseOf({ units, machines, stored }: ClusterModel, change: ClusterChange): ClusterChange {
  if (change.kind === 'put-unit' || change.kind === 'remove-unit') {
    const name = change.kind === 'put-unit' ? change.unit.name : change.unit
    const entry = units.byName(name)
    return entry === undefined
      ? { kind: 'remove-unit', unit: name }
      : { kind: 'put-unit', unit: unitWithPlannedMachine(entry) }
  }
  const id = change.kind === 'put-machine' ? change.machine.id : change.machine
  const machine = machines.byId(id)?.machine
  if (machine !== undefined) return { kind: 'put-machine', machine }
  return { kind: 'remove-machine', machine: id, mayBeAlive: stored.unconfirmed.has(id) }
}

/** The unit with the machine that it has after all planned tasks are done. */
export const unitWithPlannedMachine = ({ unit, storedMachine }: UnitEntry): Unit =>
  unit.machine === storedMachine ? unit : { ...unit, machine: storedMachine }

function changedLoads(notes: MachineLoadChanges, { machines }: ClusterModel): DryRun['loads'] {
  const left = new Set<string>()
  for (const [{ machine, isGone }, before] of notes) if (isGone && before !== undefined) left.add(machine.id)
  const changed: DryRun['loads'][number][] = []
  for (const [{ machine, isGone, load }, before] of notes) {
    // A machine that left and rejoined has a new entry with the same ID.
    if (before === undefined && (isGone || left.has(machine.id))) continue
    const after = isGone ? machines.byId(machine.id)?.load : load
    if (after !== before) changed.push({ machine: machine.id, before, after })
  }
  return changed.sort((one, other) => compareUtf8(one.machine, other.machine))
}
