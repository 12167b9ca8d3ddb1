/** Decides which of the wanted steps the budgets allow. A step counts in every group that it interrupts. */
import { getOrCreate, groupBy } from '@cluster/prelude'
import { fitsBudget } from '../budget.ts'
import type { Blocker, StepWait } from '../facts/wait.ts'
import { groupOf, type Step } from '../steps.ts'
import { asBlocker, type Instance, isDown, observeInstances, restartedWith } from './instances.ts'
import { findOverlaps } from './overlap.ts'
import type { Round } from './round.ts'
import { findRunningJob, findStartingJob } from './running-jobs.ts'

/** A step that an instance should take. `isForced`: instances that are unavailable already do not count, and running jobs are ended. */
export type Candidate = {
  readonly instance: Instance
  readonly step: Step
  readonly isForced?: boolean | undefined
  /** The new text of an update takes the unit's companions to another machine. */
  readonly movesCompanions?: boolean | undefined
  /** How long the old process of an update serves on after the step has begun. Absent: the step overlaps no other. */
  readonly drainMs?: number | undefined
}

export type AdmissionInput = {
  readonly group: string
  /** The instances without the spares. */
  readonly instances: readonly Instance[]
  /** The group's steps that go on. */
  readonly steps: readonly Step[]
  readonly spares: readonly Instance[]
  /** Set while a spare has not passed, or a crash holds the update: only instances that are down take a step then. */
  readonly holdWait: StepWait | undefined
  /** The instances above the count of another group, if the caller knows them better than that group's stored `spares`. */
  readonly surplusOf?: ((group: string) => readonly string[] | undefined) | undefined
}

/** Keeps the stored value of a group far below the size limit. Further steps wait for these to end. */
const stepsMax = 250

/** The instances of one group that count, and those that are away: in a step, not ready, or without a machine. */
export type Ledger = {
  readonly instances: ReadonlyMap<string, Instance>
  readonly away: Set<string>
  readonly inStep: Set<string>
  readonly restarting: readonly string[]
  /** The size of the group, for a percentage. */
  readonly size: number
  readonly passedSpares: number
}

/**
 * The candidates that may begin now, instances that are down first, and why the first of the others has to wait.
 * `wakeAtMs`: when time alone may admit another.
 */
export function admitSteps(round: Round, input: AdmissionInput, candidates: readonly Candidate[]) {
  const { group, holdWait } = input
  const admitted: Candidate[] = []
  let waitsFor: StepWait | undefined
  let wakeAtMs = Number.POSITIVE_INFINITY
  if (candidates.length === 0) return { admitted, waitsFor, wakeAtMs }

  const others = [...stepsOfOtherGroups(round, group)]
  const interrupted = new Set([...input.steps, ...others].flatMap(keysOf))
  /** The step that interrupts each instance, those of this round included; `undefined` if several do. */
  const soleSteps = new Map<string, Step | undefined>()
  const recordStep = (step: Step): void => {
    for (const key of keysOf(step)) soleSteps.set(key, soleSteps.has(key) ? undefined : step)
  }
  for (const step of [...input.steps, ...others]) recordStep(step)
  const moves = new Map(others.flatMap((step) => (step.kind === 'move' ? keysOf(step).map((key) => [key, step]) : [])))
  const passedSpares = input.spares.filter(
    ({ hasPassed, isRebooting, key }) => hasPassed && !isRebooting && !interrupted.has(key),
  ).length
  const ledgers = new Map([[group, openLedger(input.instances, interrupted, passedSpares)]])
  const ledgerOf = (name: string) =>
    getOrCreate(ledgers, name, () => {
      const surplus = input.surplusOf?.(name) ?? round.cluster.steps(name)?.spares
      return openLedger(observeInstances(round, name), interrupted, 0, surplus)
    })

  /** Why the budget of a group does not allow a step that interrupts these instances of it. */
  const objection = (name: string, hit: readonly Instance[], candidate: Candidate): StepWait | undefined => {
    const { step, isForced } = candidate
    const ledger = ledgerOf(name)
    const { inStep, size, passedSpares } = ledger
    const serving = hit.filter((instance) => !isDown(instance))
    const { maxUnavailable } = serving[0]?.settings ?? {}
    // A move does not rely on an instance that is up between two crashes. Such instances move one at a time.
    const restarting = step.kind === 'move' ? ledger.restarting : []
    const needsNoBudget = isForced || serving.every(({ key }) => restarting.includes(key))
    if (maxUnavailable === undefined || (needsNoBudget && inStep.size === 0)) return undefined
    const away = restarting.length === 0 ? ledger.away : new Set([...ledger.away, ...restarting])
    const added = serving.filter(({ key }) => !away.has(key)).length
    const overlaps = name === group && added === 1 ? findOverlaps(ledger, soleSteps, candidate) : []
    const begun = overlaps.filter(({ fromMs }) => fromMs <= round.nowMs).length
    if (fitsBudget(maxUnavailable, { size, away: away.size - begun, passedSpares }, added)) return undefined
    wakeAtMs = Math.min(wakeAtMs, overlaps[begun]?.fromMs ?? wakeAtMs)
    const [first] = away
    const blocker = blockerIn(round, ledger, first ?? '')
    return { kind: 'budget', group: name, limit: maxUnavailable, action: 'step', needed: added, blocker }
  }

  const tryToAdmit = (candidate: Candidate): StepWait | undefined => {
    const { instance, step } = candidate
    if (input.steps.length + admitted.length >= stepsMax) return { kind: 'step-limit', count: stepsMax }
    if (waitsForMove(candidate, moves.get(instance.key))) return { kind: 'companion', unit: instance.unit.name }
    const own = isDown(instance) ? undefined : (holdWait ?? objection(group, [instance], candidate))
    if (own !== undefined) return own
    const interrupts = interruptedUnits(round, instance, step)
    const hit = [
      instance,
      ...interrupts.flatMap((unit) => instancesOn(ledgerOf(groupOf(unit)), unit, instance.machine)),
    ]
    for (const [name, instances] of groupBy(hit, ({ unit }) => groupOf(unit.name))) {
      const found = objection(name, instances, candidate)
      if (found !== undefined) return found
    }
    // This check comes last, because the timers of an awaited job are paused. `restart` names what it ends.
    const mayEndJobs = candidate.isForced || step.cause.kind === 'restart' || instance.machine === undefined
    const moved = candidate.movesCompanions ? round.cluster.companionsOf(step.unit) : []
    const stopped = [step.unit, ...interrupts, ...moved]
    const job = mayEndJobs ? undefined : findRunningJob(round, stopped, instance.machine, step.kind === 'move')
    if (job !== undefined) return job
    const starting = mayEndJobs || step.kind !== 'update' ? undefined : findStartingJob(instance)
    if (starting !== undefined) return starting
    for (const each of hit) takeAway(ledgerOf(groupOf(each.unit.name)), each)
    const begun = interrupts.length === 0 ? step : { ...step, interrupts }
    recordStep(begun)
    admitted.push({ instance, step: begun })
    return undefined
  }

  for (const candidate of candidates.toSorted((one, other) => compareByTurn(one.instance, other.instance))) {
    const refusal = tryToAdmit(candidate)
    if (waitsFor === undefined || (refusal?.kind === 'job' && waitsFor.kind !== 'job')) waitsFor = refusal
  }
  return { admitted, waitsFor, wakeAtMs }
}

/**
 * Whether a candidate waits for the move that takes its instance along. An update or a restart waits only until the
 * instance has left: the move has no deadline while `StartAfter=` holds its unit, and may depend on that very step.
 */
const waitsForMove = ({ instance, step }: Candidate, move: Step | undefined): boolean =>
  move !== undefined && (instance.machine === move.machine || step.kind === 'move' || step.kind === 'transfer')

/** Why an instance of a ledger is away; `undefined` if the ledger has no such instance. */
export function blockerIn(round: Round, { instances, inStep }: Ledger, key: string): Blocker | undefined {
  const instance = instances.get(key)
  if (instance === undefined) return undefined
  const blocker = asBlocker(round, instance)
  return inStep.has(key) && !instance.isRebooting ? { ...blocker, state: 'in-step' } : blocker
}

/** The order in which instances take their steps. */
export const compareByTurn = (one: Instance, other: Instance): number => rank(one) - rank(other)

/** Broken instances first. Instances without data last, because their step cannot end until they report again. */
function rank(instance: Instance): number {
  if (isDown(instance)) return 0
  if (instance.availability !== 'ready') return 3
  return instance.step === undefined ? 2 : 1
}

function* stepsOfOtherGroups({ cluster, plannedSteps }: Round, group: string): Iterable<Step> {
  for (const [name, { steps }] of cluster.allSteps()) if (name !== group && !plannedSteps.has(name)) yield* steps
  for (const [name, steps] of plannedSteps) if (name !== group) yield* steps
}

/** The possible keys of the instances that a step interrupts: each unit may be scheduled or global. */
export const keysOf = ({ unit, machine, interrupts = [] }: Step): readonly string[] =>
  [unit, ...interrupts].flatMap((name) => [name, `${name}/${machine}`])

/**
 * Counts the instances of a group that are away.
 * @param surplus instances among `all` that count when they are away, because they may stand in for another, but add no budget
 */
export function openLedger(
  all: readonly Instance[],
  interrupted: ReadonlySet<string>,
  passedSpares: number,
  surplus: readonly string[] = [],
): Ledger {
  const instances = new Map(
    all.flatMap((instance) => (instance.availability === 'stopped' ? [] : [[instance.key, instance] as const])),
  )
  const ledger: Ledger = {
    instances,
    away: new Set(),
    inStep: new Set(),
    restarting: [...instances.values()].flatMap(({ key, run }) => (run?.isRestarting ? key : [])),
    size: instances.size - surplus.filter((unit) => instances.has(unit)).length,
    passedSpares,
  }
  for (const instance of instances.values()) {
    if (interrupted.has(instance.key) || instance.isRebooting) takeAway(ledger, instance)
    // An instance whose restart is still to come is as good as down.
    else if (instance.availability !== 'ready' || !(instance.isCurrent || instance.isStuck))
      ledger.away.add(instance.key)
  }
  return ledger
}

function takeAway({ instances, away, inStep }: Ledger, { key, availability }: Instance): void {
  if (!instances.has(key)) return
  away.add(key)
  // A step on a lost machine may never end, and must not hold up `--force`.
  if (availability !== 'lost') inStep.add(key)
}

const instancesOn = ({ instances }: Ledger, unit: string, machine: string | undefined): readonly Instance[] =>
  [instances.get(unit) ?? instances.get(`${unit}/${machine}`)].filter((instance) => instance !== undefined)

/** The other units that a step takes down: the companions of a move, or the units that systemd restarts with this one. */
function interruptedUnits({ cluster }: Round, { unit, machine }: Instance, { kind }: Step): readonly string[] {
  if (kind === 'move' || kind === 'transfer') return cluster.companionsOf(unit.name)
  return restartedWith(cluster, unit.name, machine).map(({ name }) => name)
}
