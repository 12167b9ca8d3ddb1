/**
 * The default prefix of fleet's keys in the store. It has a file of its own so that fleetctl can import it at start-up
 * without the registry's codecs.
 */
export const defaultPrefix = '/_coreos.com/fleet'
