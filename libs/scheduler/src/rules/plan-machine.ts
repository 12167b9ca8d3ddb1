/** Plans the agent's tasks from one machine's target and current units. Rules: docs/rules/fleet.md §6.3. */

import { compareUtf8 } from '@cluster/prelude'
import type { CurrentAgentUnit, MachineTask, TargetUnit } from '../model.ts'
import { checkPolicy } from '../options.ts'
import { defaultPolicy, type Policy } from '../policy.ts'
import { effectiveTargetState } from './target-state.ts'
import type { MachineTargetUnits } from './target-units.ts'

type UnitTask = Exclude<MachineTask, { readonly kind: 'reload' }>

const reasons = {
  notHere: 'unit loaded but not scheduled here',
  notLoaded: 'unit scheduled here but not loaded',
  hashDiffers: 'unit loaded but hash differs to expected',
  notLaunched: 'unit currently loaded but desired state is launched',
  launched: 'unit currently launched but desired state is loaded',
  runsOldText: 'unit was launched with another text',
  reload: 'always reload unit files',
} as const

/**
 * The agent's tasks for one round: unloads, loads, one reload if files changed, stops, restarts and starts. Each group
 * is in name order.
 * @param target the result of `computeTargetUnits`; no tasks are planned if its `isCertain` is false
 * @param current the units that the machine has, in any order
 * @throws SchedulerError `scheduler/invalid-option` if the policy has an unknown key or value
 */
export function planMachine(
  target: Pick<MachineTargetUnits, 'units' | 'isCertain'>,
  current: readonly CurrentAgentUnit[],
  policy: Policy = defaultPolicy,
): readonly MachineTask[] {
  checkPolicy(policy)
  if (!target.isCertain) return []
  const targetByName = new Map(target.units.map((unit) => [unit.name, unit]))
  const currentByName = new Map(current.map((unit) => [unit.name, unit]))
  const names = [...new Set([...targetByName.keys(), ...currentByName.keys()])].sort(compareUtf8)
  const tasks = names.flatMap((name) => planUnit(name, targetByName.get(name), currentByName.get(name), policy))
  const of = (kind: UnitTask['kind']): readonly UnitTask[] => tasks.filter((task) => task.kind === kind)
  const changes = [...of('unload'), ...of('load')]
  const reload: readonly MachineTask[] = changes.length === 0 ? [] : [{ kind: 'reload', reason: reasons.reload }]
  return [...changes, ...reload, ...of('stop'), ...of('restart'), ...of('start')]
}

function planUnit(
  unit: string,
  target: TargetUnit | undefined,
  current: CurrentAgentUnit | undefined,
  policy: Policy,
): readonly UnitTask[] {
  const state = target === undefined ? 'inactive' : effectiveTargetState(target, policy)
  if (target === undefined || state === 'inactive') {
    return current === undefined ? [] : [{ kind: 'unload', unit, reason: reasons.notHere }]
  }
  const mustStart = state === 'launched' && target.hasEnded !== true
  const start: readonly UnitTask[] = mustStart ? [{ kind: 'start', unit, reason: reasons.notLaunched }] : []
  const load: readonly UnitTask[] = [{ kind: 'load', unit, reason: reasons.notLoaded }, ...start]
  if (current === undefined) return load
  if (current.hash !== target.hash) {
    if (policy.changedText === 'unloaded-first') return [{ kind: 'unload', unit, reason: reasons.hashDiffers }, ...load]
    const launchedHash = current.launchedHash ?? current.hash ?? ''
    const next = planUnit(unit, target, { ...current, hash: target.hash, launchedHash }, policy)
    return [{ kind: 'load', unit, reason: reasons.hashDiffers }, ...next.filter(({ kind }) => kind !== 'load')]
  }
  if (current.state === 'inactive') return load
  // For a missing or invalid target state, fleet only logs an error (docs/rules/fleet.md trap 7).
  if (state === 'unclear') return []
  if (state === 'loaded') return current.state === 'loaded' ? [] : [{ kind: 'stop', unit, reason: reasons.launched }]
  if (current.state === 'loaded') return start
  const runsOldText = current.launchedHash !== undefined && current.launchedHash !== target.hash
  return runsOldText ? [{ kind: 'restart', unit, reason: reasons.runsOldText }] : []
}
