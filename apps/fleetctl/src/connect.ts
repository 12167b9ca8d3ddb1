/** A bundle entry of its own, so that `--help` does not load the HTTP client. */
export { connectFleet } from '@cluster/fleet-api'
