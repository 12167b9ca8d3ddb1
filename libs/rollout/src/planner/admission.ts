/** Decides which of the wanted steps the budgets allow. A step counts in every group that it interrupts. */
import { getOrCreate, groupBy } from '@cluster/prelude/internal'
import { fitsBudget } from '../budget.ts'
import type { Blocker, StepWait } from '../facts/wait.ts'
import { groupOf, type Step } from '../steps.ts'
import { asBlocker, isDown, type Member, observeMembers } from './members.ts'
import type { Round } from './round.ts'

/** A step that a member should take. `isForced`: members that are unavailable already do not count. */
export type Candidate = { readonly member: Member; readonly step: Step; readonly isForced?: boolean | undefined }

export type AdmissionInput = {
  readonly group: string
  /** The members without the spares. */
  readonly members: readonly Member[]
  /** The group's steps that go on. */
  readonly steps: readonly Step[]
  readonly spares: readonly Member[]
  /** Set while a spare has not passed: only members that are down take a step then. */
  readonly spareWait: StepWait | undefined
  /** The instances above the count of another group, if the caller knows them better than that group's stored `spares`. */
  readonly surplusOf?: ((group: string) => readonly string[] | undefined) | undefined
}

/** Keeps the stored value of a group far below the size limit. Further steps wait for these to end. */
const stepsMax = 250

/** The members of one group that count, and those of them that are away: in a step, not ready, or without a machine. */
export type Ledger = {
  readonly members: ReadonlyMap<string, Member>
  readonly away: Set<string>
  readonly inStep: Set<string>
  readonly restarting: readonly string[]
  /** The size of the group, for a percentage. */
  readonly size: number
  readonly passedSpares: number
}

/** The candidates that may begin now, members that are down first, and why the first of the others has to wait. */
export function admitSteps(round: Round, input: AdmissionInput, candidates: readonly Candidate[]) {
  const { group, spareWait } = input
  const admitted: Candidate[] = []
  let waitsFor: StepWait | undefined
  if (candidates.length === 0) return { admitted, waitsFor }

  const others = [...stepsOfOtherGroups(round, group)]
  const interrupted = new Set([...input.steps, ...others].flatMap(keysOf))
  const moving = new Set(others.flatMap((step) => (step.kind === 'move' ? keysOf(step) : [])))
  const passedSpares = input.spares.filter(
    ({ hasPassed, isRebooting, key }) => hasPassed && !isRebooting && !interrupted.has(key),
  ).length
  const ledgers = new Map([[group, openLedger(input.members, interrupted, passedSpares)]])
  const ledgerOf = (name: string) =>
    getOrCreate(ledgers, name, () => {
      const surplus = input.surplusOf?.(name) ?? round.cluster.steps(name)?.spares
      return openLedger(observeMembers(round, name), interrupted, 0, surplus)
    })

  /** Why the budget of a group does not allow a step that interrupts these members of it. */
  const objection = (name: string, hit: readonly Member[], { step, isForced }: Candidate): StepWait | undefined => {
    const ledger = ledgerOf(name)
    const { inStep, size, passedSpares } = ledger
    const serving = hit.filter((member) => !isDown(member))
    const { maxUnavailable } = serving[0]?.settings ?? {}
    // A move does not rely on an instance that is up between two crashes. Such instances move one at a time.
    const restarting = step.kind === 'move' ? ledger.restarting : []
    const needsNoBudget = isForced || serving.every(({ key }) => restarting.includes(key))
    if (maxUnavailable === undefined || (needsNoBudget && inStep.size === 0)) return undefined
    const away = restarting.length === 0 ? ledger.away : new Set([...ledger.away, ...restarting])
    const added = serving.filter(({ key }) => !away.has(key)).length
    if (fitsBudget(maxUnavailable, { size, away: away.size, passedSpares }, added)) return undefined
    const [first] = away
    const blocker = blockerIn(round, ledger, first ?? '')
    return { kind: 'budget', group: name, limit: maxUnavailable, action: 'step', needed: added, blocker }
  }

  const tryToAdmit = (candidate: Candidate): StepWait | undefined => {
    const { member, step } = candidate
    if (input.steps.length + admitted.length >= stepsMax) return { kind: 'step-limit', count: stepsMax }
    if (moving.has(member.key)) return { kind: 'companion', unit: member.unit.name }
    const own = isDown(member) ? undefined : (spareWait ?? objection(group, [member], candidate))
    if (own !== undefined) return own
    const interrupts = interruptedUnits(round, member, step)
    const hit = [member, ...interrupts.flatMap((unit) => membersOn(ledgerOf(groupOf(unit)), unit, member.machine))]
    for (const [name, members] of groupBy(hit, ({ unit }) => groupOf(unit.name))) {
      const found = objection(name, members, candidate)
      if (found !== undefined) return found
    }
    for (const each of hit) takeAway(ledgerOf(groupOf(each.unit.name)), each)
    admitted.push({ member, step: interrupts.length === 0 ? step : { ...step, interrupts } })
    return undefined
  }

  for (const candidate of candidates.toSorted((one, other) => compareByTurn(one.member, other.member))) {
    const refusal = tryToAdmit(candidate)
    waitsFor ??= refusal
  }
  return { admitted, waitsFor }
}

/** Why a member of a ledger is away; `undefined` if the ledger has no such member. */
export function blockerIn(round: Round, { members, inStep }: Ledger, key: string): Blocker | undefined {
  const member = members.get(key)
  if (member === undefined) return undefined
  const blocker = asBlocker(round, member)
  return inStep.has(key) && !member.isRebooting ? { ...blocker, state: 'in-step' } : blocker
}

/** The order in which instances take their steps. */
export const compareByTurn = (one: Member, other: Member): number => rank(one) - rank(other)

/** Broken members first. Members without data last, because their step cannot end until they report again. */
function rank(member: Member): number {
  if (isDown(member)) return 0
  if (member.availability !== 'ready') return 3
  return member.step === undefined ? 2 : 1
}

function* stepsOfOtherGroups({ cluster, plannedSteps }: Round, group: string): Iterable<Step> {
  for (const [name, { steps }] of cluster.allSteps()) if (name !== group && !plannedSteps.has(name)) yield* steps
  for (const [name, steps] of plannedSteps) if (name !== group) yield* steps
}

/** The possible keys of the members that a step interrupts: each unit may be scheduled or global. */
export const keysOf = ({ unit, machine, interrupts = [] }: Step): readonly string[] =>
  [unit, ...interrupts].flatMap((name) => [name, `${name}/${machine}`])

/**
 * Counts the members of a group that are away.
 * @param surplus instances among `all` that count when they are away, because they may stand in for a member, but add no budget
 */
export function openLedger(
  all: readonly Member[],
  interrupted: ReadonlySet<string>,
  passedSpares: number,
  surplus: readonly string[] = [],
): Ledger {
  const members = new Map(
    all.flatMap((member) => (member.availability === 'stopped' ? [] : [[member.key, member] as const])),
  )
  const ledger: Ledger = {
    members,
    away: new Set(),
    inStep: new Set(),
    restarting: [...members.values()].flatMap(({ key, run }) => (run?.isRestarting ? key : [])),
    size: members.size - surplus.filter((unit) => members.has(unit)).length,
    passedSpares,
  }
  for (const member of members.values()) {
    if (interrupted.has(member.key) || member.isRebooting) takeAway(ledger, member)
    // A member whose restart is still to come is as good as down.
    else if (member.availability !== 'ready' || !(member.isCurrent || member.isStuck)) ledger.away.add(member.key)
  }
  return ledger
}

function takeAway({ members, away, inStep }: Ledger, { key, availability }: Member): void {
  if (!members.has(key)) return
  away.add(key)
  // A step on a lost machine may never end, and must not hold up `--force`.
  if (availability !== 'lost') inStep.add(key)
}

const membersOn = ({ members }: Ledger, unit: string, machine: string | undefined): readonly Member[] =>
  [members.get(unit) ?? members.get(`${unit}/${machine}`)].filter((member) => member !== undefined)

/** The other units that a step takes down: the companions of a move, or the units that systemd restarts with this one. */
function interruptedUnits({ cluster }: Round, { unit, machine }: Member, { kind }: Step): readonly string[] {
  if (kind === 'move') return cluster.companionsOf(unit.name)
  const found = new Set([unit.name])
  for (const name of found) {
    for (const dependent of cluster.dependentsOf(name)) {
      const other = cluster.unit(dependent)
      if (machine !== undefined && (other?.requirements.global === true || other?.machine === machine))
        found.add(dependent)
    }
  }
  return [...found].slice(1)
}
