/**
 * The console's files, which fleetd serves beside the API. `openConsoleServer` passes both on to a browser.
 * @packageDocumentation
 */

export { consolePath } from './console/headers.ts'
export { type ConsoleFile, type ConsoleSite, withConsole } from './console/site.ts'
