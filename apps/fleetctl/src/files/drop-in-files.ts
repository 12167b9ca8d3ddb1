/** Imported lazily: most folders have no drop-ins. */
export { selectDropIns } from '@cluster/fleet-ops'
