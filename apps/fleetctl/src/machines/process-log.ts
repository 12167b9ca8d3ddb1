/** A separate module that is imported lazily, because few commands need @cluster/supervisor. */
export { readProcessJournal, readUnitDescription } from '@cluster/supervisor'
