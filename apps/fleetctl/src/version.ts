/** fleetctl's version. A test checks that it equals the one in package.json. */
export const version = '0.1.0'
