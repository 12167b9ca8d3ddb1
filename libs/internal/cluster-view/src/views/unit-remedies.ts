/** The dry runs for one unit: what would give it a machine, or where it would go. They follow the quicker `unitWhy`. */
import {
  createSharedPlanner,
  describeEffect,
  isQuorumLost,
  joinTruncated,
  newHomeFixes,
  planQuestions,
  predictMoves,
  type Question,
  renderQuestions,
  waitForRebootText,
} from '@cluster/fleet-ops/internal'
import { findRemedies, type Planner, type Remedy, remedyText } from '@cluster/scheduler'
import type { Action } from '../actions.ts'
import { blockedDrainOf } from '../blocked-drain.ts'
import type { Cluster } from '../cluster.ts'
import type { Tone } from '../status.ts'
import { countOf, labelTexts, sentence, shortUnitName } from '../text.ts'
import { polledView, type View } from '../view.ts'
import { questionOfRemedy } from '../what-if-question.ts'

/** A change that was tried on the planner, and its result. */
type Trial = {
  readonly title: string
  readonly outcome: string
  /** `ok` if nothing is lost by it. */
  readonly tone: Tone
  readonly action?: { readonly label: string; readonly action: Action } | undefined
  /** The unit whose text must change. */
  readonly edit?: string | undefined
  /** The `q` of the What if screen. */
  readonly preview: string
}

const triesPerKind = 6

/** A unit that has no machine, or cannot leave a draining one, gets `remedies`; any other may get a `forecast`. */
export const unitRemediesView: View<{ readonly name: string }, ReturnType<typeof findTrials>> = (context, query) => {
  const plannerWithout = createPlannerWithout()
  return polledView(1000, async ({ cluster }) => findTrials(cluster, query.name, plannerWithout))(context, query)
}

function findTrials(cluster: Cluster, name: string, plannerWithout: ReturnType<typeof createPlannerWithout>) {
  const draining = blockedDrainOf(cluster, name)
  const planner = draining === undefined ? cluster.planner() : plannerWithout(cluster, draining)
  if (!planner.isUnplaced(name)) return { remedies: undefined, forecast: forecastOf(cluster, name) }
  const found = findRemedies(planner, name, { most: Number.POSITIVE_INFINITY, triesPerKind }).filter(
    (remedy) => draining === undefined || remedy.kind !== 'add-machine' || remedy.machine === undefined,
  )
  // The best of each kind comes first, because a large cluster offers the same change for many machines.
  const best = found.filter((remedy) => found.find(({ kind }) => kind === remedy.kind) === remedy)
  const remedies = [...new Set([...recovery(cluster, planner, name), ...best, ...found])].map((remedy) =>
    toTrial(cluster, name, remedy),
  )
  const distinct = [...new Map(remedies.map((remedy) => [remedy.title, remedy])).values()]
  return { remedies: [...distinct, ...newHomeTrials(cluster, planner, name)], forecast: undefined }
}

/** Remedies are for units without a machine, so the draining one is taken away. */
function createPlannerWithout(): (cluster: Cluster, machine: string) => Planner {
  const plannerFor = createSharedPlanner()
  return (cluster, machine) => {
    const { state, policy } = cluster.planner()
    const { machines, ...rest } = state()
    return plannerFor({ ...rest, machines: machines.filter(({ id }) => id !== machine) }, policy)
  }
}

/** The return of the machine that the unit was on. The scheduler knows no lost machine, except a sticky unit's home. */
function recovery({ units, machines, upMachines }: Cluster, planner: Planner, name: string): readonly Remedy[] {
  const lost = machines.get(units.get(name)?.machineId ?? '')
  if (lost === undefined || upMachines().has(lost.id) || planner.unitByName(name)?.constraints?.home) return []
  const change = {
    kind: 'put-machine',
    machine: { id: lost.id, metadata: lost.metadata, capacity: lost.capacity },
  } as const
  const outcome = planner.attempt([change])
  if (!outcome.noLongerUnplaced.includes(name)) return []
  return [{ kind: 'add-machine', machine: lost.id, metadata: {}, size: 1, change, outcome }]
}

function toTrial(cluster: Cluster, name: string, remedy: Remedy): Trial {
  const { moves, newlyUnplaced } = remedy.outcome
  const to = moves.find(({ unit }) => unit === name)?.to ?? cluster.units.get(name)?.machineId ?? ''
  const place = cluster.machines.has(to) ? cluster.label(to) : 'the new machine'
  const moved = moves.filter(({ unit, from }) => unit !== name && from !== undefined).length
  const wait = waitForRebootText(remedy, cluster.machines)
  return {
    title: sentence(cluster, wait ?? remedyText(remedy)),
    action: wait === undefined ? actionOf(remedy) : undefined,
    edit: 'unit' in remedy ? remedy.unit : undefined,
    outcome: `${shortUnitName(name)} starts on ${place}. ${costOf(moved, newlyUnplaced)}`,
    tone: newlyUnplaced.length === 0 ? 'ok' : 'waiting',
    preview: renderQuestions([questionOfRemedy(remedy, cluster.argument)]),
  }
}

function costOf(moved: number, unplaced: readonly string[]): string {
  const costs = [
    moved > 0 && `${countOf(moved, 'other unit')} would move.`,
    unplaced.length > 0 && `${joinTruncated(unplaced.map(shortUnitName), 3)} would have no machine.`,
  ]
  return costs.filter(Boolean).join(' ') || 'Nothing else moves.'
}

function actionOf(remedy: Remedy): Trial['action'] {
  switch (remedy.kind) {
    case 'uncordon':
      return { label: 'Uncordon', action: { kind: 'uncordon', machines: [remedy.machine] } }
    case 'relabel':
      return { label: 'Label', action: { kind: 'label', machine: remedy.machine, labels: labelTexts(remedy.metadata) } }
    case 'start-peer':
      return { label: 'Start', action: { kind: 'start', units: [remedy.peer] } }
    default:
      return undefined
  }
}

function newHomeTrials(cluster: Cluster, planner: Planner, name: string): readonly Trial[] {
  const owner = planner.unitByName(name)?.constraints?.home?.unit ?? name
  const preview = renderQuestions([{ kind: 'move', args: [owner] }])
  return newHomeFixes(planner, name, cluster.snapshot()).map(({ kind, text, moves, unplaced }): Trial => {
    const outcome = (data: string) =>
      `${shortUnitName(name)} starts on another machine, ${data}. ${costOf(moves, unplaced)}`
    if (kind === 'restore')
      return { title: `Run "${text}"`, outcome: outcome('with the data of its last backup'), tone: 'waiting', preview }
    if (kind === 'with-data') return { title: `Run "${text}"`, outcome: outcome('with its data'), tone: 'ok', preview }
    return {
      title: `Move ${shortUnitName(owner)} without its data`,
      outcome: outcome('and the data stays behind'),
      tone: 'waiting',
      action: { label: 'Move', action: { kind: 'move', unit: owner, leavesData: true } },
      preview,
    }
  })
}

/** Where a placed unit would go if its machine were lost, or an inactive one if it were started. */
function forecastOf(cluster: Cluster, name: string): Trial | undefined {
  const planner = cluster.planner()
  const [unit, from] = [planner.unitByName(name), cluster.units.get(name)?.machineId]
  if (unit === undefined || unit.requirements.global) return undefined
  const trial = (title: string, question: Question): Trial | undefined => {
    const scenario = planQuestions([question], cluster.snapshot())
    if (!scenario.ok) return undefined
    const { moves, held, effects } = predictMoves(cluster.snapshot(), scenario.value)
    const hold = held.some((move) => move.unit === name)
      ? effects.find((effect) => isQuorumLost(effect) || ['no-engine', 'brake', 'brake-holds'].includes(effect.kind))
      : undefined
    const to = moves.find((move) => move.unit === name)?.to
    const why = unit.constraints?.home === undefined ? 'No machine would fit.' : 'It stays with its data.'
    return {
      title: `${title}, it ${to === undefined ? 'waits' : `goes to ${cluster.label(to)}`}`,
      outcome: to === undefined ? (hold ? describeEffect(hold).text : why) : 'Simulated on the cluster as it is now.',
      tone: to === undefined ? 'waiting' : 'ok',
      preview: renderQuestions([question]),
    }
  }
  if (unit.targetState === 'inactive') return trial('If it is started', { kind: 'start', args: [name] })
  if (from === undefined || from !== unit.machine || !cluster.upMachines().has(from)) return undefined
  return trial(`If ${cluster.label(from)} is lost`, { kind: 'lose', args: [cluster.argument(from)] })
}
