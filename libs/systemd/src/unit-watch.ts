/**
 * A cache of the state of our units, kept current by systemd's signals, so that reading it makes no D-Bus call. Each
 * unit is read once and pinned with `Ref`. Without that, systemd would garbage-collect inactive units and reload them,
 * with their dependencies, on every query.
 */
import { isDeepStrictEqual } from 'node:util'
import { isClusterError } from '@cluster/prelude'
import type { JobKind, UnitExit, UnitJob, UnitRuntime } from '@cluster/unit-manager'
import {
  activityOf,
  dependencyFailed,
  hasEnded,
  nameTaken,
  serviceAlreadyActive,
  triggerNotLoaded,
  unitTypeOf,
} from '@cluster/unit-manager'
import type { BusConnection, BusSignal } from './bus.ts'
import { unitObjectPath, unitOfObjectPath } from './object-path.ts'
import {
  type ListedUnit,
  listUnits,
  managerInterface,
  propertiesInterface,
  readProperty,
  refUnit,
  unitInterface,
  unrefUnit,
  variantValue,
} from './systemd-bus.ts'
import {
  commandKeys,
  failedCommandOf,
  hasMainProcessFailed,
  interfaceOfType,
  isPulling,
  normalizeProperty,
  numberOf,
  type Properties,
  runtimeOfProperties,
  serviceProperties,
  textOf,
  unitProperties,
  unmetConditionOf,
} from './unit-properties.ts'

/** The state of a unit without the hash of its file, which systemd does not know. */
export type WatchedRuntime = Omit<UnitRuntime, 'hash'>

export type UnitWatch = {
  /** Starts watching these units and resolves once their state is read. Units that are already watched cost no call. */
  readonly add: (names: readonly string[]) => Promise<void>
  readonly remove: (name: string) => Promise<void>
  /** Refreshes all units after a daemon-reload. */
  readonly reread: () => Promise<void>
  /** Resolves when all signals received so far are processed. */
  readonly settled: () => Promise<void>
  readonly runtimeOf: (name: string) => WatchedRuntime | undefined
  /** The path of the host's unit file, if a stop of this name would hit the host's unit instead of ours. */
  readonly conflictingFileOf: (name: string) => string | undefined
  /** Records a job that systemd accepted, by its object path. */
  readonly queued: (name: string, kind: JobKind, path: unknown) => void
  readonly onSignal: (signal: BusSignal) => void
}

export type UnitWatchOptions = {
  /** @throws SystemdError `systemd/unavailable` while disconnected */
  readonly connection: () => BusConnection
  /** Returns `fragmentPath` if systemd loaded the unit from a host file instead of ours. */
  readonly ownerOf: (name: string, fragmentPath: string) => Promise<string | undefined>
  readonly announce: (name: string) => void
  readonly onFailure: (name: string, error: unknown) => void
}

type Job = UnitJob & { readonly path: string; readonly why?: string | undefined }

type WatchedUnit = {
  readonly name: string
  /** The connection that holds the `Ref` on the unit. After a reconnect the unit must be referenced again. */
  heldBy: BusConnection | undefined
  loadState: string
  loadError: string | undefined
  properties: Record<string, unknown>
  /**
   * Changes to the type's interface. They are buffered until the signal for the Unit interface follows, then applied
   * together.
   */
  pendingChanges: Record<string, unknown>
  /** Counts applied `PropertiesChanged` signals, to detect that a signal overtook a read. */
  signalCount: number
  /** The path of a host unit file with the same name. */
  takenBy: string | undefined
  run: {
    readonly invocationId: string | undefined
    /** The host unit file that this invocation was started from, if it was not started from ours. */
    readonly from: string | undefined
    failedCommand: UnitExit | undefined
  }
  unmet: { condition: string | undefined; asOf: string }
  job: Job | undefined
  /** The result from `JobRemoved`, until it is processed. */
  jobEnd: string | undefined
  isDirty: boolean
  /** systemd rejected the `Ref` call. */
  isRefused: boolean
  isPulling: boolean
  published: WatchedRuntime
}

/**
 * A unit's listed state, with its signal count and job at the time of the request. If those changed, the listing is
 * stale.
 */
type ListedState = ListedUnit & Pick<WatchedUnit, 'signalCount' | 'job'>

const inactiveRuntime: WatchedRuntime = { loadState: 'loaded', activeState: 'inactive', subState: 'dead' }

const trackedProperties: ReadonlySet<string> = new Set([
  'ActiveState',
  'SubState',
  'Result',
  ...unitProperties,
  ...serviceProperties,
])

/** How many `JobRemoved` signals are buffered that arrived before the reply that names their job. */
const earlyEndsMax = 256

export function createUnitWatch({ connection, ownerOf, announce, onFailure }: UnitWatchOptions): UnitWatch {
  const units = new Map<string, WatchedUnit>()
  const busy = new Map<WatchedUnit, Promise<void>>()
  const earlyEnds = new Map<string, string>()

  const property = (path: string, from: string, key: string): Promise<unknown> =>
    readProperty(connection(), { what: `${key} of ${unitOfObjectPath(path) ?? path}`, path, from, key })
  const ofUnit = (unit: WatchedUnit, key: string): Promise<unknown> =>
    property(unitObjectPath(unit.name), unitInterface, key)
  const ofType = (unit: WatchedUnit, key: string): Promise<unknown> =>
    property(unitObjectPath(unit.name), interfaceOfType.get(unitTypeOf(unit.name)) ?? unitInterface, key)

  // Signals from systemd

  function onSignal({ path, interface: from, member, body }: BusSignal): void {
    if (from === propertiesInterface) {
      const unit = units.get(unitOfObjectPath(path) ?? '')
      if (unit !== undefined) onProperties(unit, body)
    } else if (from === managerInterface && member === 'JobRemoved') {
      const [, job, name, result] = body
      if (typeof job === 'string' && typeof name === 'string' && typeof result === 'string') onJobEnd(name, job, result)
    }
  }

  function onProperties(unit: WatchedUnit, [about, changes]: readonly unknown[]): void {
    const changed = Object.entries(changes ?? {}).filter(([key]) => trackedProperties.has(key))
    for (const [key, value] of changed) unit.pendingChanges[key] = normalizeProperty(key, variantValue(value))
    if (about !== unitInterface) return
    const isNew = Object.entries(unit.pendingChanges).some(([key, value]) => unit.properties[key] !== value)
    assign(unit, unit.pendingChanges)
    unit.pendingChanges = {}
    unit.signalCount += 1
    if (isNew) settle(unit)
  }

  function assign(unit: WatchedUnit, changed: Properties): void {
    Object.assign(unit.properties, changed)
    const invocationId = textOf(unit.properties['InvocationID'])
    if (invocationId === undefined || invocationId === unit.run.invocationId) return
    unit.run = { invocationId, from: unit.takenBy, failedCommand: undefined }
  }

  function onJobEnd(name: string, path: string, result: string): void {
    const unit = units.get(name)
    if (unit === undefined) return
    if (unit.job?.path === path) {
      unit.jobEnd = result
      settle(unit)
      return
    }
    earlyEnds.set(path, result)
    for (const oldest of earlyEnds.keys()) {
      if (earlyEnds.size <= earlyEndsMax) break
      earlyEnds.delete(oldest)
    }
  }

  function queued(name: string, kind: JobKind, path: unknown): void {
    const unit = units.get(name)
    if (unit === undefined || typeof path !== 'string') return
    unit.job = { kind, path, result: 'running' }
    unit.jobEnd = earlyEnds.get(path)
    earlyEnds.delete(path)
    settle(unit)
  }

  /** Processes a unit's changes, one pass at a time. Signals that arrive during a pass cause another pass. */
  function settle(unit: WatchedUnit): void {
    unit.isDirty = true
    if (busy.has(unit)) return
    const work = async (): Promise<void> => {
      try {
        while (unit.isDirty && units.get(unit.name) === unit) {
          unit.isDirty = false
          await complete(unit)
          publish(unit)
        }
      } catch (error) {
        // The next `add` reads the unit again.
        unit.heldBy = undefined
        onFailure(unit.name, error)
      } finally {
        busy.delete(unit)
      }
    }
    busy.set(unit, work())
  }

  /** Fetches the details that signals do not carry: unmet conditions, the failed command, why a job failed. */
  async function complete(unit: WatchedUnit): Promise<void> {
    const { properties } = unit
    const testedAsOf = `${properties['ConditionTimestampMonotonic']} ${properties['AssertTimestampMonotonic']}`
    if (unit.unmet.asOf !== testedAsOf) unit.unmet = { condition: await unmetCondition(unit), asOf: testedAsOf }
    unit.run.failedCommand = await failedCommand(unit)
    const runs = { 'start-pre': 'ExecStartPre', start: 'ExecStart' }[textOf(properties['SubState']) ?? '']
    unit.isPulling = runs !== undefined && isPulling(await ofType(unit, runs))
    const { job, jobEnd } = unit
    if (job === undefined || jobEnd === undefined) return
    unit.jobEnd = undefined
    const end = job.kind === 'stop' ? { result: jobEnd } : await endOfStart(unit, jobEnd)
    if (unit.job === job) unit.job = { ...job, ...end }
  }

  async function unmetCondition(unit: WatchedUnit): Promise<string | undefined> {
    const { properties } = unit
    const [testedAt, assertedAt] = [
      numberOf(properties['ConditionTimestampMonotonic']),
      numberOf(properties['AssertTimestampMonotonic']),
    ]
    if (testedAt > 0 && properties['ConditionResult'] === false)
      return unmetConditionOf(await ofUnit(unit, 'Conditions'))
    // systemd checks conditions before assertions, so an older assertion result belongs to an earlier start.
    if (assertedAt > 0 && assertedAt >= testedAt && properties['AssertResult'] === false) {
      return unmetConditionOf(await ofUnit(unit, 'Asserts'))
    }
    return undefined
  }

  /** The failed command, unless it is the first `ExecStart=`. */
  async function failedCommand(unit: WatchedUnit): Promise<UnitExit | undefined> {
    const { properties, run } = unit
    const hasFailed = /^(?:exit-code|signal|core-dump|exec-condition)$/.test(textOf(properties['Result']) ?? '')
    if (unitTypeOf(unit.name) !== 'service' || !hasFailed) return undefined
    if (run.failedCommand !== undefined) return run.failedCommand
    if (hasMainProcessFailed(properties)) {
      const exit = failedCommandOf('ExecStart', await ofType(unit, 'ExecStart'))
      return exit?.command?.index === 0 ? undefined : exit
    }
    for (const key of commandKeys) {
      const exit = failedCommandOf(key, await ofType(unit, key))
      if (exit !== undefined) return exit
    }
    return undefined
  }

  /** The result of a start job, with an explanation if the unit's state does not show why it failed. */
  async function endOfStart(unit: WatchedUnit, result: string): Promise<{ result: string; why?: string | undefined }> {
    const activity = activityOf(textOf(unit.properties['ActiveState']) ?? '')
    if (activity !== 'ended') return { result }
    if (result === 'done' && unit.unmet.condition !== undefined) return { result: 'skipped' }
    if (result === 'dependency') return { result, why: await whyDependency(unit) }
    if (result === 'failed') return { result, why: await whyTrigger(unit) }
    return { result }
  }

  async function whyDependency(unit: WatchedUnit): Promise<string | undefined> {
    const keys = ['Requires', 'BindsTo', 'Requisite']
    const names = (await Promise.all(keys.map((key) => ofUnit(unit, key)))).flat()
    const others = await listUnits(
      connection(),
      names.filter((name) => typeof name === 'string'),
    )
    const blamed =
      others.find(({ activeState }) => activeState === 'failed') ??
      others.find(({ loadState }) => loadState !== 'loaded') ??
      others.find(({ activeState }) => hasEnded(activeState))
    return blamed === undefined ? undefined : dependencyFailed(blamed.name)
  }

  async function whyTrigger(unit: WatchedUnit): Promise<string | undefined> {
    const triggers = await ofUnit(unit, 'Triggers')
    const [name]: readonly unknown[] = Array.isArray(triggers) ? triggers : []
    if (typeof name !== 'string') return undefined
    const [other] = await listUnits(connection(), [name])
    if (other?.loadState !== 'loaded') return triggerNotLoaded(name)
    // The service's state is not checked, because it may have stopped since the job failed.
    return unitTypeOf(unit.name) === 'socket' ? serviceAlreadyActive(name) : undefined
  }

  // Full reads of units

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
      const fresh = names.map(watched).filter(({ heldBy }) => heldBy !== bus)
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

  function watched(name: string): WatchedUnit {
    const known = units.get(name)
    if (known !== undefined) return known
    const unit: WatchedUnit = {
      name,
      heldBy: undefined,
      loadState: 'loaded',
      loadError: undefined,
      properties: {},
      pendingChanges: {},
      signalCount: 0,
      takenBy: undefined,
      run: { invocationId: undefined, from: undefined, failedCommand: undefined },
      unmet: { condition: undefined, asOf: '' },
      job: undefined,
      jobEnd: undefined,
      isDirty: false,
      isRefused: false,
      isPulling: false,
      published: inactiveRuntime,
    }
    units.set(name, unit)
    return unit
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
      assign(unit, { ...properties, ActiveState: listed.activeState, SubState: listed.subState })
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

  async function remove(name: string): Promise<void> {
    const unit = units.get(name)
    units.delete(name)
    if (unit?.heldBy !== undefined && unit.heldBy === connection()) await unrefUnit(unit.heldBy, name)
  }

  // The state that we report

  /** The path of the host's unit file, if a stop would hit the host's unit instead of ours. */
  const conflictingFile = ({ run, takenBy, properties }: WatchedUnit): string | undefined =>
    hasEnded(textOf(properties['ActiveState']) ?? 'inactive') ? takenBy : run.from

  function publish(unit: WatchedUnit): void {
    const next = runtimeOf(unit)
    if (isDeepStrictEqual(next, unit.published) || units.get(unit.name) !== unit) return
    unit.published = next
    announce(unit.name)
  }

  function runtimeOf(unit: WatchedUnit): WatchedRuntime {
    const { name, loadState, loadError, takenBy, run, unmet, job } = unit
    const owner = takenBy ?? run.from
    const isHostUnit = conflictingFile(unit) !== undefined
    const problem = owner !== undefined ? nameTaken(name, owner).message : (loadError ?? job?.why)
    return {
      ...(isHostUnit ? inactiveRuntime : runtimeOfProperties(name, unit.properties, run.failedCommand)),
      ...(unit.isPulling && !isHostUnit && { subState: 'pulling' }),
      loadState: owner === undefined ? loadState : 'error',
      ...(problem !== undefined && { problem }),
      ...(owner !== undefined && { takenBy: owner }),
      ...(run.invocationId !== undefined && !isHostUnit && { invocationId: run.invocationId }),
      ...(job !== undefined && { job: { kind: job.kind, result: job.result } }),
      ...(unmet.condition !== undefined && { unmetCondition: unmet.condition }),
    }
  }

  return {
    add,
    remove,
    reread,
    settled: async () => {
      await reading
      await Promise.all(busy.values())
    },
    runtimeOf: (name) => units.get(name)?.published,
    conflictingFileOf: (name) => {
      const unit = units.get(name)
      return unit === undefined ? undefined : conflictingFile(unit)
    },
    queued,
    onSignal,
  }
}

const notThere = (name: string): ListedUnit => ({
  name,
  loadState: 'not-found',
  activeState: 'inactive',
  subState: 'dead',
})

/** The result of a job whose end nobody heard, from what became of the unit. */
function endSeen(kind: JobKind, activeState: string): string {
  const activity = activityOf(activeState)
  if (kind === 'stop') return hasEnded(activeState) ? 'done' : 'failed'
  return activity === 'failed' ? 'failed' : 'done'
}
