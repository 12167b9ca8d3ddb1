/** A separate module that is imported lazily, so that `--help` does not load the HTTP client. */
export { connectFleet } from '@cluster/fleet-api'
