/** The version of fleetd. It is published in the machine's record, and reported by `--version` and the API. */
export const version = '0.1.0'
