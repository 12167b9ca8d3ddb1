/** A bundle entry of its own, so that only `adopt` loads it. */
export { readHostUnits, takeOver } from '@cluster/systemd'
