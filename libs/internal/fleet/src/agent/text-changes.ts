/** Decides what a launched unit needs to get from the text that it was launched with to the one that it should have. Pure. */
import { classifyUnitChange } from '@cluster/unit-file/internal'
import { canReload, classifyActiveState, hasEnded, type UnitRuntimeState } from '@cluster/unit-manager'
import type { RegistryUnit } from '../registry/cluster-view.ts'
import { hasRunToCompletion, type MachineAndBootId } from './ended-runs.ts'
import type { LoadedTexts } from './loaded-texts.ts'
import type { AgentStep } from './round-plan.ts'
import { type ManagedUnit, unitFileHashAtLaunch } from './unit-fsm.ts'

/**
 * - `settings`: the run goes on, and counts as a run of the new text.
 * - `reload`: the same after `ExecReload=` has succeeded.
 * - `restore`: the registry has the end of a run of the new text, as after the rollback of a oneshot. The unit is loaded
 *   afresh, so that systemd forgets the other run, and it does not run.
 * - `await-end`: a rollback forbids a run, and the reporter has yet to record that end.
 * - `revert`: a mount in use could not be unmounted for another text, and still has this one. A start changes nothing on
 *   the machine, but replaces the failed job.
 */
export type TextChange = 'settings' | 'reload' | 'restore' | 'await-end' | 'revert' | 'restart'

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
  // A reload that has failed may have taken part of its files, so the way back is a reload, too.
  const isPartlyReloaded = state.reload !== undefined && state.reload.hash !== launchedHash
  if (launchedHash === undefined || (launchedHash === stored.hash && !isPartlyReloaded)) return undefined
  const isStillMounted =
    stored.name.endsWith('.mount') && runtime.activeState === 'active' && runtime.job?.result === 'failed'
  if (isStillMounted && state.replacedHash === stored.hash) return 'revert'
  const before = optionsOf(launchedHash)
  const change = before === undefined ? 'restart' : classifyUnitChange(before, stored.options)
  if ((change === 'none' || change === 'settings') && !isPartlyReloaded) return 'settings'
  // A oneshot that remains active must not be unloaded: that would stop the units that require it.
  if (stored.skipsRun && runtime.subState === 'exited') return 'settings'
  if (stored.skipsRun) return hasRunToCompletion(stored, here) ? 'restore' : 'await-end'
  const isRunning = classifyActiveState(runtime.activeState) === 'running'
  if (change !== 'restart' && isRunning && canReload(stored.name, stored.options)) return 'reload'
  return hasEnded(runtime.activeState) && hasRunToCompletion(stored, here) ? 'restore' : 'restart'
}

export type UpdateStepsInput = {
  /** The planner's tasks. It takes every change of a text for a restart. */
  readonly tasks: readonly AgentStep[]
  /** The changes of the units that this machine should keep launched. */
  readonly changes: ReadonlyMap<string, TextChange>
  /** The units whose next text cannot be loaded yet. */
  readonly fetching: ReadonlySet<string>
  readonly runtimes: ReadonlyMap<string, UnitRuntimeState>
  readonly isReloadDue: (unit: string) => boolean
}

/** Replaces the planner's tasks by the steps that each unit's change needs. */
export function planUpdateSteps(input: UpdateStepsInput): readonly AgentStep[] {
  const { tasks, changes, fetching, runtimes, isReloadDue } = input
  const reloads = [...changes].flatMap(([unit, change]): readonly AgentStep[] =>
    change === 'reload' && !fetching.has(unit) && isReloadDue(unit)
      ? [{ kind: 'reload-unit', unit, reason: 'its files have changed' }]
      : [],
  )
  const steps = tasks.flatMap((task) => {
    if (!fetching.has(task.unit)) return stepsForTask(task, changes.get(task.unit))
    // The old text is started only to resume a run that the agent did not stop.
    const { wasStopped = false, job } = runtimes.get(task.unit) ?? {}
    const isResumption = task.kind === 'start' && wasStopped && job?.kind !== 'stop'
    return task.kind === 'stop' || isResumption ? [task] : []
  })
  return [...steps, ...reloads]
}

function stepsForTask(task: AgentStep, change: TextChange | undefined): readonly AgentStep[] {
  if (change === 'settings' && task.kind === 'load') return [{ ...task, keepsRun: true }]
  if ((change === 'settings' || change === 'reload') && task.kind === 'restart') return []
  if (change === 'await-end' && (task.kind === 'load' || task.kind === 'restart')) return []
  if (change === 'revert' && task.kind === 'restart') return [{ ...task, kind: 'start' }]
  if (change === 'restore' && task.kind === 'load') return []
  if (change === 'restore' && task.kind === 'restart') {
    const step = { unit: task.unit, reason: 'the unit has already run to its end with this unit file' }
    return [
      { ...step, kind: 'unload' },
      { ...step, kind: 'load' },
    ]
  }
  return [task]
}
