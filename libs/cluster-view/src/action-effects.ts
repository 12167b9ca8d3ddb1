/** Finds the effects of actions in the replica. A state from before the request never counts. */
import type { ApplicationStatus, FleetUnitState } from '@cluster/fleet-api/browser'
import {
  checkStopOutcome,
  countReady,
  createStartOutcomeChecker,
  deriveUnitFailureReason,
  isActiveOrChanging,
  isGlobalUnit,
  joinTruncated,
  openRebalanceMoves,
  renderUpdateFailure,
  shellQuoted,
} from '@cluster/fleet-ops/internal'
import { getOrCreate } from '@cluster/prelude/internal'
import { groupOf } from '@cluster/rollout/internal'
import { hashOptions } from '@cluster/unit-file'
import type { Action } from './actions.ts'
import type { Cluster } from './cluster.ts'
import { rebootText } from './reboot-text.ts'
import type { Status } from './status.ts'
import { countOf, shortUnitName } from './text.ts'

/** How far an action has come. The tone `progress` means that it is only asked for. */
export type Progress = Status & { readonly lines: readonly string[] }

/** Looks for the effect of an action in the cluster. `elapsedMs` is the time since the request. */
export type EffectCheck = (cluster: Cluster, elapsedMs: number) => Progress

export const asked = (...lines: readonly string[]): Progress => ({ tone: 'progress', word: 'Asked', lines })
export const failed = (...lines: readonly string[]): Progress => ({ tone: 'failed', word: 'Failed', lines })
const waiting = (...lines: readonly string[]): Progress => ({ tone: 'waiting', word: 'Waiting', lines })
export const done: Progress = { tone: 'ok', word: 'Done', lines: [] }

/** The effect has come when a condition holds. */
export const until =
  (holds: (cluster: Cluster) => boolean): EffectCheck =>
  (cluster) =>
    holds(cluster) ? done : asked()

const linesMax = 4

/** Combines the checks of several units. Each result is kept, so that a later change does not undo it. */
export function allOf(checks: readonly EffectCheck[]): EffectCheck {
  const results = checks.map(() => asked())
  return (cluster, elapsedMs) => {
    for (const [at, check] of checks.entries())
      if (results[at]?.tone === 'progress') results[at] = check(cluster, elapsedMs)
    const open = results.filter(({ tone }) => tone === 'progress')
    if (open.length > 0)
      return results.length === 1
        ? (open[0] ?? asked())
        : asked(`${results.length - open.length} of ${results.length} done`)
    const lines = results.flatMap((result) => result.lines)
    const worst =
      ['failed', 'waiting', 'idle'].map((tone) => results.find((result) => result.tone === tone)).find(Boolean) ?? done
    return {
      ...worst,
      lines: lines.length > linesMax ? [...lines.slice(0, linesMax), `and ${lines.length - linesMax} more`] : lines,
    }
  }
}

const failureOf = (what: string, state: FleetUnitState, reason = deriveUnitFailureReason(state)): Progress =>
  failed(
    `${state.name} ${what} on ${state.machineId}: ${reason.text}`,
    ...(reason.hint === undefined ? [] : [reason.hint]),
  )

const noPlace = (unit: string): Progress =>
  waiting(`No machine can run ${unit}; see: fleetctl why ${shellQuoted(unit)}`)

/** A machine with the original fleetd reports no result of a start, and gets this long. */
const originalTimeoutMs = 60_000

/** A state counts only with the text's `hash`, and only after the agent has taken `order`. */
export function started(name: string, { hash, order }: { hash: string; order?: string | undefined }): EffectCheck {
  const checkers = new Map<string, ReturnType<typeof createStartOutcomeChecker>>()
  let wasSeen = false
  return ({ units, states, planner, unitStatuses }, elapsedMs) => {
    const unit = units.get(name)
    if (unit?.targetState !== 'launched' || hashOptions(unit.options) !== hash)
      return wasSeen ? failed(`Another client has stopped, replaced or destroyed ${name}`) : asked()
    wasSeen = true
    const { options, machineId } = unit
    const isGlobal = isGlobalUnit(name, options)
    const own = (states.get(name) ?? []).filter((state) => isGlobal || state.machineId === machineId)
    if (own.length === 0) return planner().isUnplaced(name) ? noPlace(name) : asked()
    const request = { targetState: 'launched', options, expectedHash: hash, order, originalTimeoutMs } as const
    // The first machine to report a global unit does not speak for the others.
    let isOpen = isGlobal && unitStatuses(name).some(({ kind }) => kind === 'not-loaded')
    for (const state of own) {
      const outcome = getOrCreate(checkers, state.machineId, () => createStartOutcomeChecker(request))(state, elapsedMs)
      if (outcome?.kind === 'failed') return failureOf('did not start', state, outcome.reason)
      if (outcome?.kind === 'skipped') return failureOf('was skipped', state)
      isOpen ||= outcome === undefined
    }
    return isOpen ? asked() : done
  }
}

export const stopped =
  (before: Cluster, name: string, order: string | undefined): EffectCheck =>
  ({ units, states, upMachines }, elapsedMs) => {
    const unit = units.get(name)
    if (unit?.targetState === 'launched') return asked()
    const own = states.get(name) ?? []
    if (unit?.machineId !== undefined && !upMachines().has(unit.machineId))
      return waiting(`${unit.machineId}, which has ${name}, is down. The unit stops if the machine returns`)
    const isGlobal = unit !== undefined && isGlobalUnit(name, unit.options)
    const request = { targetState: 'loaded', isGlobal, before: before.states.get(name) ?? [], order } as const
    const outcome = checkStopOutcome(request, { unit, states: own }, elapsedMs)
    if (outcome?.kind === 'failed' && outcome.states[0] !== undefined)
      return failureOf('did not stop', outcome.states[0])
    return outcome === undefined ? asked() : done
  }

export const destroyed = (name: string): EffectCheck =>
  until(({ units, states }) => !units.has(name) && !states.get(name)?.some(isActiveOrChanging))

/** The unit is on another machine than `from`, has come to rest there, and has stopped on `from`. */
export const moved =
  (name: string, from: string | undefined): EffectCheck =>
  ({ units, unitStatuses, details }) => {
    const unit = units.get(name)
    if (unit === undefined || unit.targetState === 'inactive') return done
    const status = unitStatuses(name).find(({ state }) => state !== undefined && state.machineId === unit.machineId)
    if (unit.machineId === from || status?.state === undefined) {
      const group = details.steps?.groups.find(({ group }) => group === groupOf(name))
      return group?.waitsFor === undefined ? asked() : asked(`${name} waits: ${group.waitsFor.message}`)
    }
    if (status.tone === 'failed') return failureOf('has moved, but does not run', status.state)
    if (unitStatuses(name).some(({ kind, machineId }) => kind === 'stray' && machineId === from))
      return asked(`${name} has yet to stop on ${from}`)
    return status.tone === 'ok' || status.tone === 'idle' ? done : asked()
  }

/** Units that a drain leaves where they are. */
export const staying =
  (units: readonly string[]): EffectCheck =>
  () =>
    waiting(
      `Cannot leave: ${joinTruncated(units.map(shortUnitName), linesMax)}`,
      `See: fleetctl why ${shellQuoted(units[0] ?? '')}`,
    )

/** The application's update has ended. Its state counts only once `hasBegun` holds. */
export const updated =
  (name: string, hasBegun: (status: ApplicationStatus) => boolean): EffectCheck =>
  ({ details }) => {
    const status = details.applications.find((each) => each.name === name)
    if (status === undefined) return failed(`There is no application ${name} any more`)
    if (!hasBegun(status)) return asked()
    const { ready, size } = countReady(status)
    if (status.state === 'halted' || status.state === 'rolled-back')
      return failed(...renderUpdateFailure(status.newest.failure).slice(0, 1), `See: fleetctl status ${name}/`)
    return status.state === 'done' || status.state === 'paused' ? done : asked(`${ready} of ${size} ready`)
  }

/** Ends a check when the machines no longer drain, because its units would then never leave. */
export function whileDraining(machineIds: readonly string[], check: EffectCheck): EffectCheck {
  let wasSeen = false
  return (cluster, elapsedMs) => {
    const [progress, isDraining] = [
      check(cluster, elapsedMs),
      machineIds.some((id) => cluster.machines.get(id)?.cordon === 'draining'),
    ]
    wasSeen ||= isDraining
    return wasSeen && !isDraining && progress.tone === 'progress' ? failed('The drain was called off') : progress
  }
}

/** A request that the stream has not shown within this time has come and gone between two of its batches. */
const unseenMsMax = 10_000

/** The machine has left the reboot queue with another boot ID than it has in `before`. */
export function rebooted(before: Cluster, id: string): EffectCheck {
  const bootId = before.machines.get(id)?.bootId
  let wasSeen = false
  return (cluster, elapsedMs) => {
    const machine = cluster.machines.get(id)
    wasSeen ||= machine?.reboot !== undefined
    if (machine?.reboot !== undefined) return asked(rebootText(cluster, machine.reboot))
    if (machine?.bootId !== undefined && machine.bootId !== bootId) return done
    const cancelled = { tone: 'idle', word: 'Cancelled', lines: [] } as const
    return wasSeen || elapsedMs > unseenMsMax ? cancelled : asked()
  }
}

/** The moves of a rebalance that are under way or still to come. */
export const openMovesOf = ({ details: { steps } }: Cluster): ReturnType<typeof openRebalanceMoves> =>
  steps === undefined ? [] : openRebalanceMoves(steps)

/** Why the moves of the rebalance do not go on, one line for each group that waits. */
export function waitsOfMoves(cluster: Cluster): readonly string[] {
  const groups = new Set(openMovesOf(cluster).map(({ unit }) => groupOf(unit)))
  return (cluster.details.steps?.groups ?? []).flatMap(({ group, waitsFor }) =>
    waitsFor !== undefined && groups.has(group)
      ? cluster.withLabels(`${shortUnitName(group)} waits: ${waitsFor.message}`)
      : [],
  )
}

/** No move of the rebalance is left, and each unit runs on its new machine. */
export function rebalanced(moves: Extract<Action, { kind: 'rebalance' }>['moves']): EffectCheck {
  const arrived = allOf(moves.map(({ unit, from }) => moved(unit, from)))
  let wasSeen = false
  return (cluster, elapsedMs) => {
    const left = openMovesOf(cluster).length
    wasSeen ||= left > 0
    if (left > 0) return asked(`${countOf(left, 'move')} left`, ...waitsOfMoves(cluster).slice(0, 1))
    const missed = moves.flatMap(({ unit, to }) =>
      cluster.units.get(unit)?.machineId === to ? [] : shortUnitName(unit),
    )
    if (missed.length === 0) return arrived(cluster, elapsedMs)
    if (!wasSeen && elapsedMs <= unseenMsMax) return asked()
    return { ...waiting(`Not moved: ${joinTruncated(missed, linesMax)}`, 'See: fleetctl events'), word: 'Incomplete' }
  }
}
