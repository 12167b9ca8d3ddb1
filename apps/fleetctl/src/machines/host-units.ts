/** A separate module that is imported lazily, so that only `fleetctl adopt` and `reboot` load these systemd functions. */
export { readBootId, readHostUnits, takeOverHostUnit } from '@cluster/systemd'
