/** Imported lazily: most folders have no drop-ins. */
export { dropInsAmong } from '@cluster/fleet-ops'
