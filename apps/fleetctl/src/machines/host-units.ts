/** A separate module that is imported lazily, so that only `fleetctl adopt` loads these systemd functions. */
export { readHostUnits, takeOverHostUnit } from '@cluster/systemd'
