/** Reads the properties that explain a unit's state: its unmet condition, its failed command, the cause of a failed job. */

import {
  classifyActiveState,
  dependencyFailedMessage,
  hasEnded,
  serviceAlreadyActiveMessage,
  triggerNotLoadedMessage,
  type UnitExit,
  unitTypeOf,
} from '@cluster/unit-manager'
import type { BusConnection } from './bus.ts'
import { unitObjectPath, unitOfObjectPath } from './object-path.ts'
import { dbusArrayItems, listUnits, readProperty, unitInterface } from './systemd-bus.ts'
import {
  controlExecKeys,
  dbusInterfaceByUnitType,
  findFailedExecCommand,
  findUnmetCondition,
  hasMainProcessFailed,
  isPullingImage,
  propertyAsNumber,
  propertyAsString,
} from './unit-properties.ts'
import type { WatchedUnit } from './watched-unit.ts'

/** Reads single D-Bus properties: of any object, of a unit's Unit interface, or of its type's (such as Service). */
export function createPropertyReader(connection: () => BusConnection) {
  const property = (path: string, from: string, key: string): Promise<unknown> =>
    readProperty(connection(), { what: `${key} of ${unitOfObjectPath(path) ?? path}`, path, from, key })
  const ofUnit = (unit: WatchedUnit, key: string): Promise<unknown> =>
    property(unitObjectPath(unit.name), unitInterface, key)
  const ofType = (unit: WatchedUnit, key: string): Promise<unknown> =>
    property(unitObjectPath(unit.name), dbusInterfaceByUnitType.get(unitTypeOf(unit.name)) ?? unitInterface, key)
  return { property, ofUnit, ofType }
}

/** Returns a function that updates a unit's unmet condition, failed command, image pull flag and job result. */
export function createFailureDetailReader(connection: () => BusConnection): (unit: WatchedUnit) => Promise<void> {
  const { ofUnit, ofType } = createPropertyReader(connection)

  async function readDetails(unit: WatchedUnit): Promise<void> {
    const { properties } = unit
    const testedAsOf = `${properties['ConditionTimestampMonotonic']} ${properties['AssertTimestampMonotonic']}`
    if (unit.unmet.asOf !== testedAsOf) unit.unmet = { condition: await unmetCondition(unit), asOf: testedAsOf }
    unit.run.failedCommand = await failedCommand(unit)
    // Before systemd 254, a service is `failed` for an instant on its way to `auto-restart`, which would read as the
    // start limit. systemd signals the next state before it answers a call.
    if (properties['ActiveState'] === 'failed') await ofUnit(unit, 'InvocationID')
    const runs = { 'start-pre': 'ExecStartPre', start: 'ExecStart' }[propertyAsString(properties['SubState']) ?? '']
    unit.isPulling = runs !== undefined && isPullingImage(await ofType(unit, runs))
    const { job, jobEnd } = unit
    if (job === undefined || jobEnd === undefined) return
    unit.jobEnd = undefined
    const end = job.kind === 'stop' ? { result: jobEnd } : await endOfStart(unit, jobEnd)
    if (unit.job === job) unit.job = { ...job, ...end }
  }

  async function unmetCondition(unit: WatchedUnit): Promise<string | undefined> {
    const { properties } = unit
    const testedAt = propertyAsNumber(properties['ConditionTimestampMonotonic'])
    const assertedAt = propertyAsNumber(properties['AssertTimestampMonotonic'])
    if (testedAt > 0 && properties['ConditionResult'] === false)
      return findUnmetCondition(await ofUnit(unit, 'Conditions'))
    // systemd checks conditions before assertions, so an older assertion result belongs to an earlier start.
    if (assertedAt > 0 && assertedAt >= testedAt && properties['AssertResult'] === false) {
      return findUnmetCondition(await ofUnit(unit, 'Asserts'))
    }
    return undefined
  }

  /** Finds the `Exec…=` command that made a service fail. Undefined if it was the first `ExecStart=`. */
  async function failedCommand(unit: WatchedUnit): Promise<UnitExit | undefined> {
    const { properties, run } = unit
    const hasFailed = /^(?:exit-code|signal|core-dump|exec-condition)$/.test(
      propertyAsString(properties['Result']) ?? '',
    )
    if (unitTypeOf(unit.name) !== 'service' || !hasFailed) return undefined
    if (run.failedCommand !== undefined) return run.failedCommand
    if (hasMainProcessFailed(properties)) {
      const exit = findFailedExecCommand('ExecStart', await ofType(unit, 'ExecStart'))
      return exit?.command?.index === 0 ? undefined : exit
    }
    for (const key of controlExecKeys) {
      const exit = findFailedExecCommand(key, await ofType(unit, key))
      if (exit !== undefined) return exit
    }
    return undefined
  }

  /** The result of a start job, with an explanation if the unit's state does not show why it failed. */
  async function endOfStart(unit: WatchedUnit, result: string): Promise<{ result: string; why?: string | undefined }> {
    const activity = classifyActiveState(propertyAsString(unit.properties['ActiveState']) ?? '')
    if (activity !== 'ended') return { result }
    if (result === 'done' && unit.unmet.condition !== undefined) return { result: 'skipped' }
    if (result === 'dependency') return { result, why: await whyDependency(unit) }
    if (result === 'failed') return { result, why: await whyTrigger(unit) }
    return { result }
  }

  async function whyDependency(unit: WatchedUnit): Promise<string | undefined> {
    const keys = ['Requires', 'BindsTo', 'Requisite']
    const lists = await Promise.all(keys.map((key) => ofUnit(unit, key)))
    const names = lists.flat().filter((name) => typeof name === 'string')
    const others = await listUnits(connection(), names)
    const blamed =
      others.find(({ activeState }) => activeState === 'failed') ??
      others.find(({ loadState }) => loadState !== 'loaded') ??
      others.find(({ activeState }) => hasEnded(activeState))
    return blamed === undefined ? undefined : dependencyFailedMessage(blamed.name)
  }

  async function whyTrigger(unit: WatchedUnit): Promise<string | undefined> {
    const [name] = dbusArrayItems(await ofUnit(unit, 'Triggers'))
    if (typeof name !== 'string') return undefined
    const [other] = await listUnits(connection(), [name])
    if (other?.loadState !== 'loaded') return triggerNotLoadedMessage(name)
    // Assume that the socket failed because its service was active; the service may have stopped since.
    return unitTypeOf(unit.name) === 'socket' ? serviceAlreadyActiveMessage(name) : undefined
  }

  return readDetails
}
