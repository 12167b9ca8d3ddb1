/**
 * How the console reaches a browser: fleetd serves its files beside the API, and `fleetctl console` passes both on
 * through a loopback proxy with one-time links.
 * @packageDocumentation
 */

export { consolePath } from './console/headers.ts'
export { type ConsoleServer, type ConsoleServerOptions, openConsoleServer } from './console/server.ts'
export { type ConsoleFile, type ConsoleSite, withConsole } from './console/site.ts'
