/**
 * Run units through this machine's systemd, over D-Bus. Also reads a unit's journal, the machine ID and the boot ID.
 *
 * Open a manager with `openDbusUnitManager`; it is a `UnitManager` of `@cluster/unit-manager`.
 *
 * @packageDocumentation
 */

export { type DbusUnitManager, type DbusUnitManagerOptions, openDbusUnitManager } from './dbus-unit-manager.ts'
export { readBootId, readMachineId } from './host.ts'
export { readHostUnits, takeOverHostUnit } from './host-units.ts'
export { scanJournal } from './journal.ts'
export { stopOrphanedContainers } from './orphaned-containers.ts'
export { isRebootRequired, startRebootTarget } from './reboot.ts'
export { runInService } from './run-in-service.ts'
