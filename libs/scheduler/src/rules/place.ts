/** Selects the machine for a pending unit: of those that pass the filters, the one with the best scores. */
import type { ClusterModel } from '../indexes/cluster-model.ts'
import type { MachineEntry, UnitEntry } from '../indexes/entries.ts'
import { isPlain, passesFilters, placementPenalty } from './placement-rules.ts'
import { preferencesOf, selectRanked } from './ranking.ts'

/** The best machine for the unit; `undefined` if none can run it. */
export function selectMachine(model: ClusterModel, entry: UnitEntry): MachineEntry | undefined {
  const candidates = candidatesFor(model, entry)
  const mayRank = !isPlain(entry) || entry.followers !== undefined || model.options.scores.length > 0
  const hasChoice = candidates === 'all' || candidates.length > 1
  const preferences = mayRank && hasChoice ? preferencesOf(model, [entry]) : undefined
  const found =
    preferences === undefined
      ? selectLeastLoaded(model, entry, candidates)
      : selectRanked(model, entry, preferences, candidates, passesFilters)
  if (found === undefined) model.dirty.waiting.sleep(entry.shape)
  return found
}

type Candidates = 'all' | readonly MachineEntry[]

/**
 * The least loaded of the machines with the lowest `placementPenalty`; `undefined` if none can run the unit. Machines
 * are tried in order of load, and the search stops at the first one without a penalty.
 */
function selectLeastLoaded(model: ClusterModel, entry: UnitEntry, candidates: Candidates): MachineEntry | undefined {
  let fallback: MachineEntry | undefined
  let lowestPenalty = Number.POSITIVE_INFINITY
  const isGood = (machine: MachineEntry): boolean => {
    const penalty = placementPenalty(model, entry, machine)
    if (penalty === 0) return true
    if (penalty < lowestPenalty) {
      fallback = machine
      lowestPenalty = penalty
    }
    return false
  }
  const best =
    candidates === 'all'
      ? model.machines.leastLoaded(entry.shape.metadata, isGood)
      : [...candidates].sort(byLoad).find((machine) => isGood(machine))
  return best ?? fallback
}

/** Narrows the search to the only machines that can fit; `all` if it cannot be narrowed. */
function candidatesFor(model: ClusterModel, entry: UnitEntry): Candidates {
  const named = namedByRules(model, entry)
  const awake = model.dirty.waiting.candidatesOf(entry.shape)
  if (awake === 'unknown') return named
  if (named !== 'all') return named.filter((machine) => awake.has(machine))
  return [...awake].filter(({ isGone }) => !isGone)
}

const byLoad = (one: MachineEntry, other: MachineEntry): number => one.load - other.load || one.rank - other.rank

function namedByRules(model: ClusterModel, { shape, unit: { constraints } }: UnitEntry): Candidates {
  if (constraints?.home !== undefined && constraints.move?.to === undefined) {
    const home = model.machines.byId(constraints.home.machine)
    return home === undefined ? [] : [home]
  }
  if (shape.machineId !== undefined) {
    const machine = model.machines.byId(shape.machineId)
    // Several machines may have the same short ID.
    return machine === undefined ? model.machines.byShortId(shape.machineId) : [machine]
  }
  for (const name of shape.machineOf) {
    const peer = model.units.byName(name)
    if (peer === undefined) return []
    if (peer.isGlobal) continue
    const machine = peer.liveMachine
    return machine === undefined ? [] : [machine]
  }
  return 'all'
}
