/** The interface that the supervisor uses for the type-specific part of a unit: a service, a timer or a target. */
import { randomBytes } from 'node:crypto'
import type { ActiveStateChange, UnitDefinition, UnitRuntimeState } from '@cluster/unit-manager'
import type { SavedUnitState } from './saved-state.ts'
import type { UnitLog } from './unit-log.ts'

export type UnitController = {
  /** systemd's ActiveState and SubState. */
  readonly states: () => Pick<UnitRuntimeState, 'activeState' | 'subState'>
  /** Details of the current or last invocation. */
  readonly details: () => Pick<
    UnitRuntimeState,
    'result' | 'mainPid' | 'restarts' | 'invocationId' | 'exit' | 'wasStopped' | 'timer' | 'startedAtMs'
  >
  /** Replaces the unit's settings after a reload. */
  readonly define: (definition: UnitDefinition) => void
  /**
   * Executes the unit's start job.
   *
   * @param isStillWanted whether the job is still queued; checked after asynchronous preparation
   */
  readonly start: (isStillWanted: () => boolean) => void
  readonly stop: () => void
  /** The state to write to disk, so that a restarted supervisor can take over the unit. */
  readonly savedState: () => Partial<SavedUnitState>
  /** Restores the state that an earlier supervisor saved. */
  readonly adopt: (savedState: SavedUnitState) => Promise<void>
  /** Cancels timers and closes files. Processes keep running. */
  readonly close: () => void
}

/** The unit's name and log, and the callbacks through which a `UnitController` reports to the supervisor. */
export type UnitControllerDeps = {
  readonly name: string
  readonly log: UnitLog
  /**
   * Reports a state change, which may complete jobs and trigger other units.
   *
   * @param isWholeRun true if the invocation started and ended within this one change
   */
  readonly onChange: (change: ActiveStateChange, isWholeRun?: boolean) => void
  /** Reports a change that does not affect jobs, such as a timer's SubState. */
  readonly onDetail: () => void
}

/** Monotonic milliseconds since the boot, the same in every process of this machine. */
export const msSinceBoot = (): number => Number(process.hrtime.bigint()) / 1e6

export const newInvocationId = (): string => randomBytes(16).toString('hex')
