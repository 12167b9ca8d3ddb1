/** A bundle entry of its own, so that only `adopt` loads it. */
export { readHostUnits, takeOverHostUnit } from '@cluster/systemd'
