/**
 * For a computer outside the cluster: failover between members, the sessions of `fleetctl login`, and the loopback proxy
 * of `fleetctl console`. They have an entry of their own, so that a client of one daemon does not load the code that
 * reads certificates.
 * @packageDocumentation
 */

export { type ConnectWithFailoverOptions, connectWithFailover } from './connect-with-failover.ts'
export { type ConsoleServer, type ConsoleServerOptions, openConsoleServer } from './console/server.ts'
export { type LoginToken, logIn, logOut, parseLoginToken, renderLoginToken } from './login.ts'
export { type ConnectSessionOptions, connectSession, type FleetSession, isSameCluster } from './session.ts'
