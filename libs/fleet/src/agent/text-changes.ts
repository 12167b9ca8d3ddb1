/** Decides what a launched unit needs to get from the text that it was launched with to the one that it should have. Pure. */
import { classifyUnitChange } from '@cluster/unit-file'
import { hasEnded, type UnitRuntimeState } from '@cluster/unit-manager'
import type { RegistryUnit } from '../registry/cluster-view.ts'
import { hasRunToCompletion, type MachineAndBootId } from './ended-runs.ts'
import type { LoadedTexts } from './loaded-texts.ts'
import type { AgentStep } from './round-plan.ts'
import { type ManagedUnit, unitFileHashAtLaunch } from './unit-fsm.ts'

/**
 * - `settings`: the run goes on, and counts as a run of the new text.
 * - `restore`: the registry has the end of a run of the new text, as after the rollback of a oneshot. The unit is loaded
 *   afresh, so that systemd forgets the other run, and it does not run.
 * - `await-end`: a rollback forbids a run, and the reporter has yet to record that end.
 */
export type TextChange = 'settings' | 'restore' | 'await-end' | 'restart'

export type TextChangeInput = {
  readonly stored: RegistryUnit
  readonly state: ManagedUnit
  readonly runtime: UnitRuntimeState
  readonly optionsOf: LoadedTexts['optionsOf']
  readonly here: MachineAndBootId
}

/** Returns `undefined` if the unit is not launched, or is launched with the registry's text. */
export function textChangeOf({ stored, state, runtime, optionsOf, here }: TextChangeInput): TextChange | undefined {
  const launchedHash = unitFileHashAtLaunch(state)
  if (launchedHash === undefined || launchedHash === stored.hash) return undefined
  const before = optionsOf(launchedHash)
  const change = before === undefined ? 'restart' : classifyUnitChange(before, stored.options)
  if (change === 'none' || change === 'settings') return 'settings'
  // A oneshot that remains active must not be unloaded: that would stop the units that require it.
  if (stored.skipsRun && runtime.subState === 'exited') return 'settings'
  if (stored.skipsRun) return hasRunToCompletion(stored, here) ? 'restore' : 'await-end'
  return hasEnded(runtime.activeState) && hasRunToCompletion(stored, here) ? 'restore' : 'restart'
}

/** The steps for one of the planner's tasks. The planner takes every change of a text for a restart. */
export function stepsForTask(task: AgentStep, change: TextChange | undefined): readonly AgentStep[] {
  if (change === 'settings' && task.kind === 'load') return [{ ...task, keepsRun: true }]
  if (change === 'settings' && task.kind === 'restart') return []
  if (change === 'await-end' && (task.kind === 'load' || task.kind === 'restart')) return []
  if (change === 'restore' && task.kind === 'load') return []
  if (change === 'restore' && task.kind === 'restart') {
    const step = { unit: task.unit, reason: 'the unit has already run to its end with this text' }
    return [
      { ...step, kind: 'unload' },
      { ...step, kind: 'load' },
    ]
  }
  return [task]
}
