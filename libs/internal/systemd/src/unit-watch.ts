/**
 * A cache of the state of our units, kept current by systemd's signals, so that reading it makes no D-Bus call. Each
 * unit is read once and pinned with `Ref`. Without that, systemd would garbage-collect inactive units and reload them,
 * with their dependencies, on every query.
 */

import { isDeepStrictEqual } from 'node:util'
import { hasEnded, type JobKind } from '@cluster/unit-manager'
import type { BusSignal } from './bus.ts'
import { unitOfObjectPath } from './object-path.ts'
import { listProcesses, managerInterface, propertiesInterface, unrefUnit } from './systemd-bus.ts'
import { createFailureDetailReader } from './unit-details.ts'
import { createUnitReader, type UnitReaderOptions } from './unit-reader.ts'
import {
  applyPropertiesChanged,
  conflictingHostUnitFile,
  type WatchedUnit,
  type WatchedUnitState,
  watchedUnitState,
} from './watched-unit.ts'

export type UnitWatch = ReturnType<typeof createUnitWatch>

export type UnitWatchOptions = Pick<UnitReaderOptions, 'connection' | 'ownerOf'> & {
  readonly announce: (name: string) => void
  readonly onFailure: (name: string, error: unknown) => void
  /** Whether the unit counts as stopped only when no process of it is left. */
  readonly isExclusive: (name: string) => boolean
  /** Resolves when the processes that a unit has left should be listed again. systemd does not signal their end. */
  readonly nextProcessCheck: () => Promise<void>
}

/** A unit has one job at a time, so only a few can end while a reply is under way. */
const endedJobsMax = 8

export function createUnitWatch(options: UnitWatchOptions) {
  const { connection, ownerOf, announce, onFailure, isExclusive, nextProcessCheck } = options
  const awaitingProcesses = new Set<WatchedUnit>()
  const units = new Map<string, WatchedUnit>()
  const busy = new Map<WatchedUnit, Promise<void>>()
  const readDetails = createFailureDetailReader(connection)
  const reader = createUnitReader({ units, connection, ownerOf, queued, settle, publish })

  function onSignal({ path, interface: from, member, body }: BusSignal): void {
    if (from === propertiesInterface) {
      const unit = units.get(unitOfObjectPath(path) ?? '')
      if (unit !== undefined && applyPropertiesChanged(unit, body)) settle(unit)
    } else if (from === managerInterface && member === 'JobRemoved') {
      const [, job, name, result] = body
      if (typeof job === 'string' && typeof name === 'string' && typeof result === 'string') onJobEnd(name, job, result)
    }
  }

  function onJobEnd(name: string, path: string, result: string): void {
    const unit = units.get(name)
    if (unit === undefined) return
    unit.endedJobs = [...unit.endedJobs, { path, result }].slice(-endedJobsMax)
    if (unit.job?.path !== path) return
    unit.jobEnd = result
    settle(unit)
  }

  /** Records a job that systemd accepted, by its object path. */
  function queued(name: string, kind: JobKind, path: unknown): void {
    const unit = units.get(name)
    if (unit === undefined || typeof path !== 'string') return
    unit.job = { kind, path, result: 'running' }
    unit.jobEnd = unit.endedJobs.find((ended) => ended.path === path)?.result
    settle(unit)
  }

  /** Fetches a changed unit's failure details and publishes its state; repeats if a signal arrived meanwhile. */
  function settle(unit: WatchedUnit): void {
    unit.isDirty = true
    if (busy.has(unit)) return
    const work = async (): Promise<void> => {
      try {
        while (unit.isDirty && units.get(unit.name) === unit) {
          unit.isDirty = false
          await readDetails(unit)
          const hadEnded = mayLinger(unit)
          unit.lingering = hadEnded ? await readLingering(unit) : undefined
          // If a signal has changed that meanwhile, the next turn reads the processes of the new state.
          if (mayLinger(unit) === hadEnded) publish(unit)
        }
      } catch (error) {
        // Reading the unit's details failed. Forget its D-Bus `Ref`, so that the next `add` reads it in full.
        unit.heldBy = undefined
        onFailure(unit.name, error)
      } finally {
        busy.delete(unit)
      }
    }
    busy.set(unit, work())
  }

  const mayLinger = ({ name, properties }: WatchedUnit): boolean =>
    isExclusive(name) && hasEnded(String(properties['ActiveState']))

  async function readLingering(unit: WatchedUnit): Promise<WatchedUnit['lingering']> {
    const processes = await listProcesses(connection(), unit.name)
    if (processes.length === 0) return undefined
    if (!awaitingProcesses.has(unit)) {
      awaitingProcesses.add(unit)
      void nextProcessCheck().then(() => awaitingProcesses.delete(unit) && settle(unit))
    }
    return processes
  }

  async function remove(name: string): Promise<void> {
    const unit = units.get(name)
    units.delete(name)
    if (unit?.heldBy !== undefined && unit.heldBy === connection()) await unrefUnit(unit.heldBy, name)
  }

  function publish(unit: WatchedUnit): void {
    const next = watchedUnitState(unit)
    if (isDeepStrictEqual(next, unit.published) || units.get(unit.name) !== unit) return
    unit.published = next
    announce(unit.name)
  }

  return {
    /** Starts watching these units and resolves once their state is read. Units that are already watched cost no call. */
    add: reader.add,
    remove,
    /** Refreshes all units after a daemon-reload. */
    reread: reader.reread,
    /** Resolves when all signals received so far are processed. */
    settled: async (): Promise<void> => {
      await reader.idle()
      await Promise.all(busy.values())
    },
    runtimeOf: (name: string): WatchedUnitState | undefined => units.get(name)?.published,
    /** The path of the host's unit file, if a stop of this name would hit the host's unit instead of ours. */
    conflictingFileOf: (name: string): string | undefined => {
      const unit = units.get(name)
      return unit === undefined ? undefined : conflictingHostUnitFile(unit)
    },
    queued,
    onSignal,
  }
}
