/** `units/N/why`, an extension of fleet's API: explains why a unit is scheduled where it is, or not at all. */
import { toApiUnitExplanation } from '@cluster/fleet-api/internal'
import { explainYielding, renderBrakeReason } from '@cluster/scheduler/internal'
import { readAtMostOne } from '@cluster/unit-file/internal'
import {
  type ClusterView,
  rebootingMachines,
  toSchedulerState,
  unitStatesOnLiveMachines,
} from '../registry/cluster-view.ts'
import type { UnitState } from '../registry/codec.ts'
import { runYielding } from '../yielding.ts'
import { activeRescheduleBrake } from './brake.ts'
import type { RouteHandler } from './context.ts'
import { rebalanceLines } from './rebalance.ts'
import { unitNotFoundReply } from './units.ts'

/** Explains a unit's placement, with a verdict for every machine, computed from the current view. */
export const explainPlacement: RouteHandler<'why'> = async (context, { name, input, signal }) => {
  const view = await context.readView(1, signal)
  const bad = view.unreadableUnits.get(name)
  if (bad !== undefined) {
    const lines = [`${name}: cannot be used, ${bad.problem}`, 'submit it again, or destroy it']
    return { unit: name, situation: 'unreadable', summary: lines, lines, machines: [] }
  }
  if (!view.units.has(name)) return unitNotFoundReply()
  const held = activeRescheduleBrake(view)?.lostMachines.filter((id) => !view.machines.has(id)) ?? []
  const options = { policy: context.policy, rebooting: rebootingMachines(view), ...input }
  const told = toApiUnitExplanation(
    await runYielding(explainYielding(toSchedulerState(view, held), name, options), signal),
  )
  const remarks = [...brakeLines(view, name), ...atMostOneLines(view, name), ...rebalanceLines(view, name)]
  const summary = [...told.summary, ...remarks]
  const lines = [...told.lines, ...remarks, ...stateLines(view, name)]
  return { ...told, summary, lines }
}

/** A line of explanation if the reschedule brake keeps this unit on a lost machine; otherwise none. */
function brakeLines(view: ClusterView, name: string): readonly string[] {
  const brake = activeRescheduleBrake(view)
  const machine = view.units.get(name)?.machine
  if (brake === undefined || machine === undefined || !brake.lostMachines.includes(machine)) return []
  return [`the brake holds: ${renderBrakeReason(brake)}`]
}

function atMostOneLines({ units }: ClusterView, name: string): readonly string[] {
  const rules = readAtMostOne(name, units.get(name)?.options ?? [])
  if (rules === undefined) return []
  return [`AtMostOne=true: a machine that loses the cluster stops it, and kills it ${rules.graceMs / 1000} s later`]
}

/** The problems that agents report for the unit. Each line begins with the machine's ID. */
const stateLines = (view: ClusterView, name: string): readonly string[] =>
  unitStatesOnLiveMachines(view, name).flatMap((state) =>
    troubleLines(name, state).map((line) => `${state.machine}: ${line}`),
  )

function troubleLines(unit: string, { loadState, activeState, subState, report }: UnitState): readonly string[] {
  const { restartLoop, fetch, reason = restartLoop ?? fetch?.reason, hasEnded = false } = report ?? {}
  if (fetch !== undefined && reason === undefined) return ['it fetches the secrets, files or image of its next text']
  const ended = `it has ended by itself, and does not run again when it moves; "fleetctl start ${unit}" runs it again`
  const isWrong = reason !== undefined || loadState !== 'loaded' || activeState === 'failed'
  return [
    isWrong ? (reason?.text ?? `systemd says load=${loadState} active=${activeState} sub=${subState}`) : undefined,
    reason?.line,
    ...(reason?.log ?? []).map((line) => `it said: ${line}`),
    reason?.hint,
    hasEnded ? ended : undefined,
  ].filter((line) => line !== undefined)
}
