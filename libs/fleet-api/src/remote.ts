/**
 * Clients for a computer outside the cluster: failover between members, and the sessions of `fleetctl login`. They have
 * an entry of their own, so that a client of one daemon does not load the code that reads certificates.
 * @packageDocumentation
 */

export { type ConnectWithFailoverOptions, connectWithFailover } from './connect-with-failover.ts'
export { type LoginToken, logIn, logOut, parseLoginToken, renderLoginToken } from './login.ts'
export { type ConnectSessionOptions, connectSession, type FleetSession, isSameCluster } from './session.ts'
