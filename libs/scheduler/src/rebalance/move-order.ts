/**
 * Puts moves into an order in which each of them breaks no rule. All rules but `MaxPer=` look at one machine only, so
 * their answers are cached for each set of groups that have entered or left that machine.
 */
import { assert, getOrCreate } from '@cluster/prelude'
import type { ClusterModel } from '../indexes/cluster-model.ts'
import type { MachineEntry, UnitEntry } from '../indexes/entries.ts'
import { lowestPriority, takesAll } from '../rules/move.ts'
import { maxPerFilter, passesFilters, trialOf } from '../rules/placement-rules.ts'
import { isPending } from '../rules/plan-round.ts'
import type { GroupMove, MoveGroup } from './move-groups.ts'
import { createMoveLimits, type GroupLimits } from './move-limits.ts'

/** The scores of a group on a machine; `undefined` if a rule forbids it to enter or to leave. */
type Verdict = readonly number[] | undefined

/** A machine after some groups have entered or left it. */
type Occupancy = {
  readonly changed: readonly MoveGroup[]
  readonly next: Map<MoveGroup, Occupancy>
  readonly verdicts: Map<MoveGroup, Verdict>
}

/** Enough to try every order of eight moves. */
const attemptsMax = 1024
/** Asking the rules takes about as long as so many cached answers. */
const workPerVerdict = 40

export type MoveOrder = ReturnType<typeof createMoveOrder>

/** The model has every group at its origin, and is restored after each question. */
export function createMoveOrder(model: ClusterModel, groupLimits: GroupLimits) {
  const limits = createMoveLimits(model, groupLimits)
  const rules = {
    model,
    local: { ...model, filters: model.filters.filter((filter) => filter !== maxPerFilter), filtersByTraits: [] },
    waiting: [...model.units].filter(isPending),
  }
  const interned = new Map<string, Occupancy>()
  const occupancies = new Map<number, Occupancy>()
  let plan: readonly GroupMove[] = []
  let work = 0

  const intern = (machine: number, changed: readonly MoveGroup[]): Occupancy =>
    getOrCreate(interned, `${machine}:${changed.map(({ index }) => index)}`, () => ({
      changed,
      next: new Map(),
      verdicts: new Map(),
    }))
  const occupancyOf = (machine: number): Occupancy => getOrCreate(occupancies, machine, () => intern(machine, []))
  /** Makes a move, or takes it back. */
  const toggle = ({ group, to }: GroupMove): void => {
    limits.toggle({ group, to })
    for (const machine of [group.origin, to]) {
      const { changed, next } = occupancyOf(machine)
      const toggled = () =>
        changed.includes(group)
          ? changed.filter((other) => other !== group)
          : [...changed, group].sort((one, other) => one.index - other.index)
      occupancies.set(
        machine,
        getOrCreate(next, group, () => intern(machine, toggled())),
      )
    }
  }
  const verdictOn = (group: MoveGroup, machine: number): Verdict => {
    const { changed, verdicts } = occupancyOf(machine)
    if (!verdicts.has(group)) {
      work += workPerVerdict
      verdicts.set(
        group,
        model.dirty.untracked(() => judge(rules, group, machine, changed)),
      )
    }
    return verdicts.get(group)
  }
  const isAllowed = ({ group, to }: GroupMove): boolean => {
    work++
    if (!limits.allows({ group, to })) return false
    const after = verdictOn(group, to)
    const before = after && verdictOn(group, group.origin)
    if (after === undefined || before === undefined) return false
    const at = after.findIndex((score, index) => score !== before[index])
    return (after[at] ?? 0) >= (before[at] ?? 0)
  }

  /** Depth-first search over the sets of moves that are done. */
  const arrange = (moves: readonly GroupMove[]): readonly GroupMove[] | undefined => {
    const ordered: GroupMove[] = []
    const deadEnds = new Set<bigint>()
    let attempts = attemptsMax + moves.length
    const complete = (done: bigint): boolean => {
      if (ordered.length === moves.length) return true
      if (deadEnds.has(done)) return false
      for (const [index, move] of moves.entries()) {
        const next = done | (1n << BigInt(index))
        if (next === done || --attempts < 0 || !isAllowed(move)) continue
        ordered.push(move)
        toggle(move)
        const isComplete = complete(next)
        toggle(move)
        if (isComplete) return true
        ordered.pop()
      }
      deadEnds.add(done)
      return false
    }
    return complete(0n) ? ordered : undefined
  }

  return {
    plan: (): readonly GroupMove[] => plan,
    /** A measure of the time spent so far. */
    work: (): number => work,
    /**
     * The plan with these changes, in which each group still moves at most once; `undefined` if no order was found.
     * A change may lead back to the group's origin.
     */
    withChanges(changes: readonly GroupMove[]): readonly GroupMove[] | undefined {
      const isChanged = (move: GroupMove): boolean => changes.some(({ group }) => group === move.group)
      const first = plan.findIndex(isChanged)
      const undone = first === -1 ? [] : plan.slice(first)
      undone.forEach(toggle)
      const ordered = arrange([
        ...undone.filter((move) => !isChanged(move)),
        ...changes.filter(({ group, to }) => to !== group.origin),
      ])
      undone.forEach(toggle)
      return ordered && [...plan.slice(0, plan.length - undone.length), ...ordered]
    },
    /** Replaces the plan by a result of `withChanges`. */
    adopt(next: readonly GroupMove[]): void {
      const [before, after] = [new Set(plan), new Set(next)]
      for (const move of plan) if (!after.has(move)) toggle(move)
      for (const move of next) if (!before.has(move)) toggle(move)
      plan = next
    },
  }
}

type Rules = {
  readonly model: ClusterModel
  /** The same model without the filter of `MaxPer=`. */
  readonly local: ClusterModel
  readonly waiting: readonly UnitEntry[]
}

/** Whether the group may leave its origin, or enter another machine, after the `changed` groups have left or entered it. */
function judge(
  { model, local, waiting }: Rules,
  group: MoveGroup,
  index: number,
  changed: readonly MoveGroup[],
): Verdict {
  const { inOrder } = model.machines
  const { filters, scores, throwIfRuleFailed } = model.options
  const machine = inOrder[index]
  assert(machine !== undefined, 'a move names machines of the model')
  const put = ({ entries }: MoveGroup, to: MachineEntry | undefined): void => {
    for (const entry of entries) model.move(entry, to?.machine.id)
  }
  const toggle = (each: MoveGroup): void => put(each, each.origin === index ? undefined : machine)
  const rejections = (): readonly string[] =>
    filters.flatMap((filter, at) =>
      machine.units.scheduled.flatMap((entry) =>
        filter.passes(trialOf(model, entry, machine)) ? [] : `${at} ${entry.unit.name}`,
      ),
    )
  const scoresHere = (): readonly number[] =>
    scores.map((each) => group.entries.reduce((sum, entry) => sum + each.score(trialOf(model, entry, machine)), 0))

  changed.forEach(toggle)
  const isLeaving = group.origin === index
  const [globals, rejected] = [[...machine.globals], rejections()]
  let verdict: Verdict
  const priority = lowestPriority(group.entries)
  const isOvertaken = (other: UnitEntry) => other.priority > priority && passesFilters(trialOf(model, other, machine))
  const overtakes = !isLeaving && changed.length > 0 && waiting.some(isOvertaken)
  if (isLeaving) verdict = scoresHere()
  else put(group, undefined)
  if (isLeaving || (!overtakes && takesAll(local, group.entries, machine))) {
    toggle(group)
    const keepsGlobals = globals.length === machine.globals.size && globals.every((each) => machine.globals.has(each))
    // A filter may have an objection on behalf of a unit that stays.
    const isHarmless = keepsGlobals && rejections().every((each) => rejected.includes(each))
    verdict = isHarmless ? (verdict ?? scoresHere()) : undefined
  }
  for (const each of [group, ...changed]) put(each, inOrder[each.origin])
  throwIfRuleFailed()
  return verdict
}
