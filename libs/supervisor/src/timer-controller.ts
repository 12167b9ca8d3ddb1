/** A running timer: waits until it elapses, then starts its unit. timer-machine.ts computes the time. */

import type { Random } from '@cluster/prelude'
import { timerMsMax } from '@cluster/prelude/system'
import type { UnitDefinition } from '@cluster/unit-manager'
import { initialSavedState, type SavedUnitState } from './saved-state.ts'
import { nextElapse } from './timer-machine.ts'
import { msSinceBoot, newInvocationId, type UnitController, type UnitControllerDeps } from './unit-controller.ts'

export type TimerController = UnitController & {
  /** Reports that a unit has ended. If this timer activated it, the timer is armed again. */
  readonly unitEnded: (unit: string) => void
  /** Arms the timer once a restarted supervisor has restored all units, whose timestamps decide the next elapse. */
  readonly resume: () => void
}

export type TimerControllerDeps = UnitControllerDeps & {
  /** When the supervisor started, in ms since boot. `OnStartupSec=` counts from here. */
  readonly startupMs: number
  readonly random: Random
  /** When the unit last began to start, and when it last ended. */
  readonly timestampsOf: (unit: string) => Pick<SavedUnitState, 'leftInactiveMs' | 'enteredInactiveMs'>
  /** Whether the unit is inactive and has no job. */
  readonly isIdle: (unit: string) => boolean
  /** Enqueues a start of the unit that the timer activates. @throws SystemdError if the start is refused */
  readonly startUnit: (unit: string) => void
}

type TimerDefinition = Extract<UnitDefinition, { readonly kind: 'timer' }>['timer']

export function createTimerController(context: TimerControllerDeps): TimerController {
  // Read once, so that a reported time does not change from one call to the next.
  const bootMs = Date.now() - msSinceBoot()
  const toWallClock = (ms: number | undefined) => (ms === undefined ? undefined : Math.round(bootMs + ms))
  const { log, onChange, onDetail, random } = context
  let timer: TimerDefinition | undefined
  let state = initialSavedState.timer
  let invocationId: string | undefined
  let alarm: NodeJS.Timeout | undefined
  let elapsesAtMs: number | undefined

  const activeState = (): string =>
    state.subState === 'dead' ? 'inactive' : state.subState === 'failed' ? 'failed' : 'active'

  /** Schedules a wake-up for the time at which the timer unit next elapses. */
  function wait(): void {
    clearTimeout(alarm)
    if (timer === undefined) return
    const { rules, unit } = timer
    const { leftInactiveMs: unitActiveMs, enteredInactiveMs: unitInactiveMs } = context.timestampsOf(unit)
    const { activeMs, lastTriggerMs } = state
    const moments = { activeMs, startupMs: context.startupMs, lastTriggerMs, unitActiveMs, unitInactiveMs }
    const next = nextElapse(rules, moments)
    if (next === undefined || next === Number.POSITIVE_INFINITY) {
      state = { ...state, subState: rules.remainAfterElapse ? 'elapsed' : 'dead' }
    } else {
      state = { ...state, subState: 'waiting' }
      const waitMs = Math.max(0, next - msSinceBoot()) + random.next() * rules.randomizedDelayMs
      elapsesAtMs = msSinceBoot() + waitMs
      alarm = waitMs > timerMsMax ? setTimeout(wait, timerMsMax) : setTimeout(() => elapse(unit), Math.ceil(waitMs))
    }
    onDetail()
  }

  function elapse(unit: string): void {
    state = { ...state, subState: 'running', lastTriggerMs: msSinceBoot() }
    try {
      context.startUnit(unit)
    } catch (error) {
      log.say(`Cannot start ${unit}: ${error instanceof Error ? error.message : String(error)}`, 4)
      state = { ...state, subState: 'failed' }
    }
    onDetail()
    // If a condition skipped the start, `unitEnded` is never called, so arm the timer now.
    if (state.subState === 'running' && context.isIdle(unit)) wait()
  }

  return {
    states: () => ({ activeState: activeState(), subState: state.subState }),
    details: () => ({
      result: state.subState === 'failed' ? 'resources' : 'success',
      invocationId,
      timer: {
        nextElapseMs: state.subState === 'waiting' ? toWallClock(elapsesAtMs) : undefined,
        lastTriggerMs: toWallClock(state.lastTriggerMs),
      },
      wasStopped:
        (activeState() !== 'active' && invocationId !== undefined && state.lastTriggerMs === undefined) || undefined,
    }),
    define: (definition) => {
      timer = definition.kind === 'timer' ? definition.timer : undefined
    },
    start() {
      const was = activeState()
      invocationId = newInvocationId()
      state = { subState: 'waiting', activeMs: msSinceBoot(), lastTriggerMs: undefined }
      wait()
      onChange({ was, is: 'active', hasFailed: false })
    },
    stop() {
      const was = activeState()
      clearTimeout(alarm)
      state = { ...state, subState: 'dead' }
      onChange({ was, is: 'inactive', hasFailed: false })
    },
    unitEnded(unit) {
      if (state.subState === 'running' && timer?.unit === unit) wait()
    },
    savedState: () => ({ timer: state, invocationId }),
    adopt: async (memory) => {
      state = memory.timer
      invocationId = memory.invocationId
    },
    resume() {
      if (state.subState === 'waiting' || state.subState === 'running') wait()
    },
    close: () => clearTimeout(alarm),
  }
}
