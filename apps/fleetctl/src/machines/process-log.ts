/** A bundle entry of its own, because few commands need @cluster/supervisor. */
export { readProcessDescription, readProcessJournal } from '@cluster/supervisor'
