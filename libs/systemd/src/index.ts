/**
 * Run units through the systemd of this machine, over D-Bus. Also what the machine says of itself: the journal of a unit,
 * its machine ID and boot ID.
 *
 * Open a manager with `openDbusUnitManager`; it is a `UnitManager` of `@cluster/unit-manager`.
 * @packageDocumentation
 */
export { type DbusUnitManagerOptions, openDbusUnitManager } from './dbus-unit-manager.ts'
export { readBootId, readMachineId } from './host.ts'
export { type JournalQuery, readJournal } from './journal.ts'
export { stopOrphanedContainers } from './orphaned-containers.ts'
