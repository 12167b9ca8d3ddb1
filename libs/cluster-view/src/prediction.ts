/** Predicts the answer to a stack of questions, in sentences and bounded lists. What if and the confirmations show it. */
import {
  type PlacementImpact,
  type PlacementReasonGroup,
  predictPlacementImpact,
  type UnplacedUnit,
} from '@cluster/fleet-ops'
import { compareNames, groupBy, joinTruncated, type QuestionScenario } from '@cluster/fleet-ops/internal'
import type { Planner } from '@cluster/scheduler'
import { matchesMetadata } from '@cluster/scheduler/internal'
import type { Cluster } from './cluster.ts'
import { type DrainStep, findDrainSteps } from './drain-steps.ts'
import {
  brakeEffect,
  type Effect,
  findLostSurplus,
  isPlannedLoss,
  leaderEffect,
  plannerWithBrake,
  recentLossEffect,
  storeEffect,
  versionEffect,
} from './loss-effects.ts'
import type { Tone } from './status.ts'
import { capitalize, countOf, shortUnitName } from './text.ts'

/** `from` and `to` are machine IDs. `from` is where the event stream has the unit; it is absent for a waiting one. */
type PredictedMove = {
  readonly unit: string
  readonly from: string | undefined
  readonly to: string
  readonly fromLabel: string | undefined
  readonly toLabel: string
  /** The unit would move only after the brake is released, the store has a quorum again, or its budget allows a step. */
  readonly isHeld: boolean
  /** Set if it leaves a draining machine in a step. The engine chooses its machine then, so `to` is an estimate. */
  readonly step: DrainStep | undefined
}

type PredictedWait = {
  readonly unit: string
  /** The ID of the machine that has the unit now. */
  readonly machine: string | undefined
  /** That machine is drained, so the unit keeps running there. */
  readonly stays: boolean
  /** Each with the deciding line. Only the first few units are explained. */
  readonly reasons: readonly { readonly text: string; readonly line: string | undefined }[]
}

/** The first entries of a list, and its length. */
type Bounded<Item> = { readonly count: number; readonly items: readonly Item[] }

export type Prediction = {
  /** The most important consequence, as a clause: `2 units have no place`. */
  readonly verdict: string
  readonly tone: Tone
  /** The other counts, as sentences. */
  readonly detail: string
  readonly effects: readonly Effect[]
  readonly moves: Bounded<PredictedMove>
  readonly unplaced: Bounded<PredictedWait>
  /** Units that have no machine now, and would have none. */
  readonly stillWaiting: Bounded<string>
  /** Instances above their group's count, which the leader would remove with their lost machine. */
  readonly removed: Bounded<string>
}

const explainedMax = 6

const bounded = <Item>(all: readonly Item[], limit: number): Bounded<Item> => ({
  count: all.length,
  items: all.slice(0, limit),
})

/** Predicts a scenario. Its lists are complete; cut them before they leave the worker. */
export function predict(cluster: Cluster, scenario: QuestionScenario): Prediction {
  const { units, label } = cluster
  const { lost, drained } = scenario
  const planner = plannerWithBrake(cluster)
  const store = storeEffect(cluster, lost)
  const hasQuorum = store?.tone !== 'failed'
  const removed = (hasQuorum ? findLostSurplus(cluster, lost) : []).filter((unit) => !scenario.stopped.includes(unit))
  const changes = [...scenario.changes, ...removed.map((unit) => ({ kind: 'remove-unit', unit }) as const)]
  const impact = predictPlacementImpact(planner, { ...scenario, changes, explainedMax }, cluster.snapshot())
  const brake = hasQuorum ? brakeEffect(cluster, lost, impact.tasks) : undefined
  const braked = new Set(brake === undefined ? [] : lost.filter((id) => !isPlannedLoss(cluster, id)))
  const held = new Set([...braked].flatMap((id) => cluster.unitsOn(id).map(({ name }) => name)))
  const steps = findDrainSteps(cluster, scenario, impact, held)
  const moves = impact.moves
    .flatMap(({ unit, to }): PredictedMove | [] => {
      // The planner takes its own earlier plan as done, so its `from` may be a place that the unit never had.
      const from = units.get(unit)?.machineId
      if (from === to) return []
      const step = steps.get(unit)
      const isHeld = !hasQuorum || held.has(unit) || step?.waitsFor !== undefined
      const toLabel = cluster.machines.has(to) ? label(to) : to
      return { unit, from, to, fromLabel: from && label(from), toLabel, isHeld, step }
    })
    .sort((one, other) => compareNames(one.unit, other.unit))
  const unplaced = listUnplaced(cluster, planner, impact.unplaced, drained)
  const counts = countClauses(moves, unplaced, scenario.stopped.length + removed.length)
  const [first = { tone: 'ok', text: 'no unit moves' }, ...others] = hasQuorum
    ? counts
    : [{ tone: 'failed', text: 'the store has no quorum, and nothing moves' } as const]
  return {
    verdict: first.text,
    tone: first.tone,
    detail: others.map(({ text }) => `${capitalize(text)}.`).join(' '),
    effects: [
      store,
      brake ?? (hasQuorum ? recentLossEffect(cluster, lost) : undefined),
      ...(hasQuorum ? stepEffects(moves) : []),
      hasQuorum && lost.length > 1 && moves.length > 0 ? staggeredLossEffect : undefined,
      removalEffect(removed),
      ...dataEffects(cluster, impact),
      ...unitEffects(cluster, scenario, impact),
      hasQuorum ? leaderEffect(cluster, lost) : undefined,
      versionEffect(cluster),
    ].filter((effect) => effect !== undefined),
    moves: bounded(moves, Infinity),
    unplaced: bounded(unplaced, Infinity),
    stillWaiting: bounded(impact.stillUnplaced.toSorted(compareNames), Infinity),
    removed: bounded(removed, Infinity),
  }
}

/** Moves that are given, in their order, in the form of a prediction. */
export const toPredictedMoves = (
  { label }: Cluster,
  moves: readonly { readonly unit: string; readonly from: string; readonly to: string }[],
  limit: number,
): Prediction['moves'] =>
  bounded(
    moves.map(({ unit, from, to }) => {
      return { unit, from, to, fromLabel: label(from), toLabel: label(to), isHeld: false, step: undefined }
    }),
    limit,
  )

/** A prediction with at most `limit` entries in each list. */
export const limitPrediction = (prediction: Prediction, limit: number): Prediction => ({
  ...prediction,
  moves: bounded(prediction.moves.items, limit),
  unplaced: bounded(prediction.unplaced.items, limit),
  stillWaiting: bounded(prediction.stillWaiting.items, limit),
  removed: bounded(prediction.removed.items, limit),
})

/** `1 unit moves`, `2 units move`. */
const unitsThat = (count: number, one: string, many: string): string =>
  `${countOf(count, 'unit')} ${count === 1 ? one : many}`

/** One clause for each count that is not zero, the most important first. */
function countClauses(moves: readonly PredictedMove[], unplaced: readonly PredictedWait[], stopped: number) {
  const blocked = moves.filter(({ step }) => step?.waitsFor !== undefined).length
  const held = moves.filter(({ isHeld }) => isHeld).length - blocked
  const placed = moves.filter(({ from }) => from === undefined).length
  const staying = unplaced.filter(({ stays }) => stays).length
  const [waiting, moving] = [unplaced.length - staying, moves.length - held - blocked - placed]
  const clauses: readonly (readonly [count: number, tone: Tone, text: string])[] = [
    [held, 'waiting', `the brake would hold ${countOf(held, 'unit')}`],
    [waiting, 'waiting', unitsThat(waiting, 'has no place', 'have no place')],
    [staying, 'waiting', unitsThat(staying, 'cannot leave, and stays', 'cannot leave, and stay')],
    [blocked, 'waiting', unitsThat(blocked, 'has to wait for its budget', 'have to wait for their budgets')],
    [stopped, 'idle', unitsThat(stopped, 'stops', 'stop')],
    [placed, 'ok', unitsThat(placed, 'gets a machine', 'get a machine')],
    [moving, 'ok', unitsThat(moving, 'moves', 'move')],
  ]
  return clauses.flatMap(([count, tone, text]) => (count > 0 ? { tone, text } : []))
}

/** Explained units come first, and of those the followers last, because their peers have the cause. */
function listUnplaced(cluster: Cluster, planner: Planner, all: readonly UnplacedUnit[], drained: readonly string[]) {
  const names = new Set(all.map(({ unit }) => unit))
  const waits = all.map((each) => {
    const { unit } = each
    const machine = cluster.units.get(unit)?.machineId
    const peer = planner.unitByName(unit)?.requirements.machineOf.find((name) => names.has(name))
    const own = reasonsOf(cluster, each)
    const line = own[0]?.line
    const follows = peer !== undefined && each.home === undefined
    const reasons = follows ? [{ text: `Follows ${shortUnitName(peer)}, which has no place`, line }] : own
    const wait: PredictedWait = { unit, machine, stays: drained.includes(machine ?? ''), reasons }
    return { wait, rank: own.length === 0 ? 2 : Number(follows) }
  })
  return waits
    .sort((one, other) => one.rank - other.rank || compareNames(one.wait.unit, other.wait.unit))
    .map(({ wait }) => wait)
}

function reasonsOf({ withLabels, label }: Cluster, { lines, reasons }: UnplacedUnit): PredictedWait['reasons'] {
  const isAboutPeer = ({ rule }: PlacementReasonGroup): boolean => rule === 'home' || rule === 'peer-missing'
  // These rules exclude every machine for one cause, which `lines` names.
  const told = lines.length > 0 ? reasons.find(isAboutPeer) : undefined
  const byLine = groupBy(
    told === undefined ? reasons.flatMap((group) => group.reasons) : [],
    ({ rule, line }) => `${rule} ${line?.text}`,
  )
  return [
    ...lines.map((text, at) => ({ text: withLabels(text), line: at === 0 ? told?.reasons[0].line?.text : undefined })),
    ...byLine.map((group) => {
      const [{ rule, text, line, machineId }] = group
      const subject = group.length === 1 ? label(machineId) : countOf(group.length, 'machine')
      const verb = ruleVerbs.get(rule)?.[group.length === 1 ? 0 : 1]
      return { text: verb === undefined ? `${subject}: ${withLabels(text)}` : `${subject} ${verb}`, line: line?.text }
    }),
  ]
}

/** Short forms for rules whose deciding line says the rest. */
const ruleVerbs = new Map<string, readonly [one: string | undefined, many: string]>([
  // One machine keeps its own sentence, which has the amount.
  ['resource', [undefined, 'have too little left']],
  ['cordoned', ['is cordoned', 'are cordoned']],
  ['metadata', ['lacks the metadata', 'lack the metadata']],
  ['conflict', ['has a conflicting unit', 'have a conflicting unit']],
  ['port', ['has the port in use', 'have the port in use']],
  ['machine-id', ['is not the required machine', 'are not the required machine']],
])

const namedMax = 3

/** The key of each machine expires a TTL after its own last heartbeat, and the engine plans after each expiry. */
const staggeredLossEffect: Effect = {
  kind: 'units',
  tone: 'idle',
  text: 'If the engine notices these losses one after another, it may move other units, or choose other machines.',
}

function stepEffects(moves: readonly PredictedMove[]): readonly Effect[] {
  const blocked = moves.flatMap(({ unit, step }): Effect | [] => {
    if (step?.waitsFor === undefined) return []
    const text = `${shortUnitName(unit)} cannot leave while ${shortUnitName(step.waitsFor)} is unavailable, because of MaxUnavailable=.`
    return { kind: 'units', tone: 'waiting', text }
  })
  const free = moves.filter(({ step, isHeld }) => step !== undefined && !isHeld).map(({ unit }) => shortUnitName(unit))
  const text = `${joinTruncated(free, namedMax)} may get another machine than shown: a unit with a budget is placed when its turn comes.`
  return [...blocked.slice(0, namedMax), ...(free.length === 0 ? [] : [{ kind: 'units', tone: 'idle', text } as const])]
}

function removalEffect(removed: readonly string[]): Effect | undefined {
  const names = joinTruncated(removed.map(shortUnitName), namedMax)
  const text = `Above the count of their group, and removed instead of moved: ${names}.`
  return removed.length === 0 ? undefined : { kind: 'units', tone: 'idle', text }
}

function dataEffects({ label }: Cluster, { leftBehind }: PlacementImpact): readonly Effect[] {
  const texts = leftBehind
    .slice(0, namedMax)
    .map(
      ({ unit, machine, data }) => `${unit} would start without its data, which stays on ${label(machine)} (${data}).`,
    )
  if (leftBehind.length > namedMax) texts.push(`${leftBehind.length - namedMax} more would start without their data.`)
  return texts.map((text) => ({ kind: 'data', tone: 'waiting', text }))
}

function unitEffects(
  cluster: Cluster,
  scenario: QuestionScenario,
  { ended, globals }: PlacementImpact,
): readonly Effect[] {
  const effect = (text: string, tone: Tone = 'idle'): Effect => ({ kind: 'units', tone, text })
  const changed = scenario.machines.filter(({ id }) => cluster.upMachines().has(id))
  const ofLabels = (changed.length === 0 ? [] : cluster.snapshot().state.units).flatMap((unit) => {
    if (!unit.requirements.global || unit.targetState !== 'launched') return []
    const fits = (machine: Parameters<typeof matchesMetadata>[1] = { metadata: {} }): boolean =>
      matchesMetadata(unit, machine)
    const flipped = changed.filter((machine) => fits(machine) !== fits(cluster.machines.get(machine.id)))
    return groupBy(flipped, (machine) => `${fits(machine)}`).map((group) => {
      const starts = fits(group[0])
      const labels = joinTruncated(
        group.map(({ id }) => cluster.label(id)),
        namedMax,
      )
      return effect(
        `The global unit ${unit.name} would ${starts ? 'start' : 'stop'} on ${labels}.`,
        starts ? 'idle' : 'waiting',
      )
    })
  })
  return [
    ...ofLabels.sort((one, other) => Number(one.tone === 'idle') - Number(other.tone === 'idle')),
    ...(ended.length === 0 ? [] : [effect(`Ended, and not run again: ${joinTruncated(ended, namedMax)}.`)]),
    ...globals
      .filter(({ unit }) => !scenario.stopped.includes(unit))
      .map(({ unit, machines }) =>
        effect(`${unit} is global, and would run on ${countOf(machines.length, 'machine')}.`),
      ),
  ].slice(0, 2 * namedMax)
}
