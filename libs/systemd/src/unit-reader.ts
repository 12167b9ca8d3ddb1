import { isClusterError } from '@cluster/prelude'
import type { JobKind } from '@cluster/unit-manager'
import { activityOf, hasEnded, unitTypeOf } from '@cluster/unit-manager'
import type { BusConnection } from './bus.ts'
import { type ListedUnit, listUnits, refUnit } from './systemd-bus.ts'
import { createPropertyReader } from './unit-details.ts'
import {
  interfaceOfType,
  normalizeProperty,
  numberOf,
  serviceProperties,
  textOf,
  unitProperties,
} from './unit-properties.ts'
import { applyProperties, createWatchedUnit, type WatchedUnit } from './watched-unit.ts'

export type UnitReader = {
  /** Adds the units to the cache, references them and reads their state, unless this connection already has. */
  readonly add: (names: readonly string[]) => Promise<void>
  /** Refreshes all units after a daemon-reload. */
  readonly reread: () => Promise<void>
  /** Resolves when the reads that were started so far have finished. */
  readonly idle: () => Promise<unknown>
}

export type UnitReaderOptions = {
  readonly units: Map<string, WatchedUnit>
  readonly connection: () => BusConnection
  readonly ownerOf: (name: string, fragmentPath: string) => Promise<string | undefined>
  /** Records a job that was found on a unit. */
  readonly queued: (name: string, kind: JobKind, path: unknown) => void
  /** Fetches the details of a unit that was read, then publishes it. */
  readonly settle: (unit: WatchedUnit) => void
  readonly publish: (unit: WatchedUnit) => void
}

/**
 * A unit's listed state, with its signal count and job at the time of the request. If those changed, the listing is
 * stale.
 */
type ListedState = ListedUnit & Pick<WatchedUnit, 'signalCount' | 'job'>

export function createUnitReader({
  units,
  connection,
  ownerOf,
  queued,
  settle,
  publish,
}: UnitReaderOptions): UnitReader {
  const { property, ofUnit, ofType } = createPropertyReader(connection)

  /** Full reads are serialized, so that no unit is referenced twice. */
  let reading: Promise<unknown> = Promise.resolve()
  function serialized(work: () => Promise<void>): Promise<void> {
    const turn = reading.then(work)
    reading = turn.catch(() => undefined)
    return turn
  }

  async function add(names: readonly string[]): Promise<void> {
    const bus = connection()
    if (names.every((name) => units.get(name)?.heldBy === bus)) return
    await serialized(async () => {
      const fresh = names.map((name) => cachedUnit(units, name)).filter(({ heldBy }) => heldBy !== bus)
      const held = await Promise.all(fresh.map((unit) => hold(unit, bus)))
      await readAll(
        fresh.filter((_unit, index) => held[index]),
        read,
      )
    })
  }

  /** @param readOne reads the remaining properties of one unit after the states are listed */
  async function readAll(some: readonly WatchedUnit[], readOne: typeof read): Promise<void> {
    const bus = connection()
    const before = some.map((unit) => ({ unit, signalCount: unit.signalCount, job: unit.job }))
    const rows = await listUnits(
      bus,
      some.map(({ name }) => name),
    )
    const listed = new Map(rows.map((row) => [row.name, row]))
    await Promise.all(
      before.map(async ({ unit, ...asOf }) => {
        await readOne(unit, { ...(listed.get(unit.name) ?? notThere(unit.name)), ...asOf })
        unit.heldBy = bus
        settle(unit)
      }),
    )
  }

  /** References the unit. Returns false if systemd rejects the call. */
  async function hold(unit: WatchedUnit, bus: BusConnection): Promise<boolean> {
    try {
      await refUnit(bus, unit.name)
      unit.isRefused = false
      return true
    } catch (error) {
      if (!isClusterError(error, 'systemd/refused')) throw error
      unit.loadState = 'error'
      unit.loadError = error.message
      unit.heldBy = bus
      unit.isRefused = true
      publish(unit)
      return false
    }
  }

  /** Reads the complete state of a unit that is new to this watch or to this connection. */
  async function read(unit: WatchedUnit, listed: ListedState): Promise<void> {
    const [id, job] = await Promise.all([ofUnit(unit, 'InvocationID'), ofUnit(unit, 'Job'), readFile(unit, listed)])
    // If systemd garbage-collected the unit while we were disconnected, keep what we know of its last invocation.
    const hasForgotten = normalizeProperty('InvocationID', id) === undefined && unit.run.invocationId !== undefined
    const properties = hasForgotten ? { MainPID: 0 } : await readRun(unit)
    // A signal that arrived during the read is newer than the result.
    if (unit.signalCount === listed.signalCount) {
      applyProperties(unit, { ...properties, ActiveState: listed.activeState, SubState: listed.subState })
    }
    if (unit.job === listed.job) await findJob(unit, job)
  }

  /** After a daemon-reload: rereads the load state, and all properties if the unit changed without a signal. */
  async function readChanged(unit: WatchedUnit, listed: ListedState): Promise<void> {
    const { properties } = unit
    const id = await ofUnit(unit, 'InvocationID')
    const isSame =
      unit.signalCount !== listed.signalCount ||
      (properties['ActiveState'] === listed.activeState &&
        properties['SubState'] === listed.subState &&
        (textOf(normalizeProperty('InvocationID', id)) ?? unit.run.invocationId) === unit.run.invocationId)
    await (isSame ? readFile(unit, listed) : read(unit, listed))
  }

  async function readRun(unit: WatchedUnit): Promise<Record<string, unknown>> {
    const hasResult = interfaceOfType.has(unitTypeOf(unit.name))
    const ofItsType =
      unitTypeOf(unit.name) === 'service' ? ['Result', ...serviceProperties] : hasResult ? ['Result'] : []
    const values = await Promise.all([
      ...unitProperties.map((key) => ofUnit(unit, key)),
      ...ofItsType.map((key) => ofType(unit, key)),
    ])
    return Object.fromEntries(
      [...unitProperties, ...ofItsType].map((key, index) => [key, normalizeProperty(key, values[index])]),
    )
  }

  /** Reads the load state and load error, and checks whose file systemd loaded. */
  async function readFile(unit: WatchedUnit, { loadState }: ListedUnit): Promise<void> {
    const [fragment, loadError] = await Promise.all([
      ofUnit(unit, 'FragmentPath'),
      loadState === 'loaded' ? undefined : ofUnit(unit, 'LoadError'),
    ])
    const [name, text]: readonly unknown[] = Array.isArray(loadError) ? loadError : []
    unit.loadState = loadState
    unit.loadError = textOf(text) ?? textOf(name)
    unit.takenBy = loadState === 'masked' ? undefined : await ownerOf(unit.name, textOf(fragment) ?? '')
  }

  /**
   * Picks up a job that was queued before this process started, or completes one that ended while we were disconnected.
   */
  async function findJob(unit: WatchedUnit, found: unknown): Promise<void> {
    const [id, path]: readonly unknown[] = Array.isArray(found) ? found : []
    const isThere = numberOf(id) > 0 && typeof path === 'string'
    if (unit.job?.result === 'running' && (!isThere || path !== unit.job.path)) {
      unit.jobEnd ??= endSeen(unit.job.kind, textOf(unit.properties['ActiveState']) ?? 'inactive')
    } else if (isThere && unit.job === undefined) {
      const type = await property(path, 'org.freedesktop.systemd1.Job', 'JobType')
      if (type === 'start' || type === 'stop' || type === 'restart') queued(unit.name, type, path)
    }
  }

  const reread = (): Promise<void> =>
    serialized(async () => {
      const bus = connection()
      const known = [...units.values()].filter(({ heldBy }) => heldBy === bus)
      const refused = known.filter(({ isRefused }) => isRefused)
      const held = await Promise.all(refused.map((unit) => hold(unit, bus)))
      await readAll(
        refused.filter((_unit, index) => held[index]),
        read,
      )
      await readAll(
        known.filter(({ isRefused }) => !isRefused),
        readChanged,
      )
    })

  return { add, reread, idle: () => reading }
}

function cachedUnit(units: Map<string, WatchedUnit>, name: string): WatchedUnit {
  const unit = units.get(name) ?? createWatchedUnit(name)
  units.set(name, unit)
  return unit
}

const notThere = (name: string): ListedUnit => ({
  name,
  loadState: 'not-found',
  activeState: 'inactive',
  subState: 'dead',
})

/** Infers a job's result from the unit's state, when its `JobRemoved` signal was missed. */
function endSeen(kind: JobKind, activeState: string): string {
  const activity = activityOf(activeState)
  if (kind === 'stop') return hasEnded(activeState) ? 'done' : 'failed'
  return activity === 'failed' ? 'failed' : 'done'
}
