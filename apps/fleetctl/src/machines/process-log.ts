/** A bundle entry of its own, because few commands need @cluster/supervisor. */
export { readProcessJournal, readUnitDescription } from '@cluster/supervisor'
