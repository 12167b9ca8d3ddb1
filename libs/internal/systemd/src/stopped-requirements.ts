/** Finds the units that took a unit along when they were stopped. systemd does not record that, but its timestamps tell. */
import { classifyActiveState, type StoppedRequirement } from '@cluster/unit-manager'
import type { BusConnection } from './bus.ts'
import { unitObjectPath } from './object-path.ts'
import { dbusArrayItems, readProperty, unitInterface } from './systemd-bus.ts'
import { propertyAsNumber, propertyAsString } from './unit-properties.ts'

/** Without `After=`, or with `BindsTo=`, a requirement may have ended a moment before the unit began to stop. */
const slackMicroseconds = 1e6

/** Implements `UnitManager.findStoppedRequirements`. */
export async function findStoppedRequirements(
  connection: BusConnection,
  name: string,
  requirements: readonly string[],
): Promise<readonly StoppedRequirement[]> {
  const read = (unit: string, key: string): Promise<unknown> =>
    readProperty(connection, { what: `${key} of ${unit}`, path: unitObjectPath(unit), from: unitInterface, key })
  const at = async (unit: string, event: string): Promise<number> =>
    propertyAsNumber(await read(unit, `${event}TimestampMonotonic`))
  const [began, left, ended] = await Promise.all([
    at(name, 'InactiveExit'),
    at(name, 'ActiveExit'),
    at(name, 'InactiveEnter'),
  ])
  // A unit that was stopped during its start has never left `active`.
  const stoppedAt = left >= began ? left : ended
  const found: StoppedRequirement[] = []
  for (const unit of requirements) {
    // In this order, a stop that goes on during the reads shows in at least one of them.
    const hasJob = propertyAsNumber(dbusArrayItems(await read(unit, 'Job'))[0]) > 0
    const activity = classifyActiveState(propertyAsString(await read(unit, 'ActiveState')) ?? 'inactive')
    const endedAt = await at(unit, 'InactiveEnter')
    // A oneshot ends without ever having been active, and that stops no other unit.
    const hasStopped = endedAt >= stoppedAt - slackMicroseconds && (await at(unit, 'ActiveExit')) > 0
    if ((hasJob && activity === 'running') || activity === 'stopping' || hasStopped)
      found.push({ unit, isActive: activity === 'running' && !hasJob })
  }
  return found
}
