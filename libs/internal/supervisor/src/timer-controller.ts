/** A running timer: waits until it elapses, then starts its unit. */

import type { Random } from '@cluster/prelude'
import { messageOf } from '@cluster/prelude'
import { hasKnownTimeZone, nextCalendarTime, nextElapse, type UnitDefinition } from '@cluster/unit-manager'
import { initialSavedState, type SavedUnitState } from './saved-state.ts'
import { msSinceBoot, newInvocationId, type UnitController, type UnitControllerDeps } from './unit-controller.ts'

export type TimerController = UnitController & {
  /** Reports that a unit has ended. If this timer activated it, the timer is armed again. */
  readonly unitEnded: (unit: string) => void
  /** Arms the timer once a restarted supervisor has restored all units, whose timestamps decide the next elapse. */
  readonly resume: () => void
  /** Makes `OnCalendar=` count from this time at the next start, if the timer is persistent and knows no later run. */
  readonly advanceStamp: (atMs: number) => void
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

/** A waiting timer looks at the wall clock this often, because it may be set, or the computer may have slept. */
const recheckMs = 60_000

export function createTimerController(context: TimerControllerDeps): TimerController {
  // Read once, so that a reported time does not change from one call to the next.
  const bootMs = Date.now() - msSinceBoot()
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
    const next = nextElapse(rules, moments) ?? Infinity
    const nextOnCalendar = Math.min(
      ...rules.calendars.map((expression) => nextCalendarTime(expression, state.stampMs ?? Date.now()) ?? Infinity),
    )
    if (next === Infinity && nextOnCalendar === Infinity) {
      state = { ...state, subState: rules.remainAfterElapse ? 'elapsed' : 'dead' }
    } else {
      state = { ...state, subState: 'waiting' }
      const delayMs = random.next() * rules.randomizedDelayMs
      const [dueMs, dueOnCalendar] = [
        Math.max(next, msSinceBoot()) + delayMs,
        Math.max(nextOnCalendar, Date.now()) + delayMs,
      ]
      elapsesAtMs = Math.round(Math.min(bootMs + dueMs, dueOnCalendar))
      const leftMs = (): number => Math.ceil(Math.min(dueMs - msSinceBoot(), dueOnCalendar - Date.now()))
      const arm = (): void => {
        alarm = setTimeout(() => (leftMs() > 0 ? arm() : elapse(unit)), Math.max(0, Math.min(leftMs(), recheckMs)))
      }
      arm()
    }
    onDetail()
  }

  function elapse(unit: string): void {
    state = { ...state, subState: 'running', lastTriggerMs: msSinceBoot(), stampMs: Date.now() }
    try {
      context.startUnit(unit)
    } catch (error) {
      log.say(`Cannot start ${unit}: ${messageOf(error)}`, 4)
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
        nextElapseMs: state.subState === 'waiting' ? elapsesAtMs : undefined,
        lastTriggerMs: state.lastTriggerMs === undefined ? undefined : state.stampMs,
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
      const stampMs = Math.min((timer?.rules.isPersistent ? state.stampMs : undefined) ?? Infinity, Date.now())
      state = { subState: 'waiting', activeMs: msSinceBoot(), lastTriggerMs: undefined, stampMs }
      for (const expression of timer?.rules.calendars ?? [])
        if (!hasKnownTimeZone(expression)) log.say(`Unknown time zone, ignoring: OnCalendar=${expression}`, 4)
      wait()
      onChange({ was, is: 'active', hasFailed: false })
    },
    stop() {
      const was = activeState()
      clearTimeout(alarm)
      state = { ...state, subState: 'dead' }
      onChange({ was, is: 'inactive', hasFailed: false })
    },
    advanceStamp(atMs) {
      state = { ...state, stampMs: Math.max(atMs, state.stampMs ?? 0) }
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
