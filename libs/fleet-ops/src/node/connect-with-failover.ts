/** A separate module that is imported lazily, so that only a list of endpoints loads the failover. */
export { connectWithFailover } from '@cluster/fleet-api'
