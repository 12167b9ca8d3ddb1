/**
 * For sibling packages: the server's side of the contract, and a client over a custom transport. It runs in a browser
 * too. These names may change in any release.
 * @packageDocumentation
 */
export { createFleetClient } from './client.ts'
export { handlerTransport } from './handler-transport.ts'
export { openApiDocument } from './openapi.ts'
export { decodePageToken, encodePageToken } from './page-token.ts'
export type { InputOf, ReplyOf, Right, Route } from './route.ts'
export { type RouteName, type Routes, routes } from './routes.ts'
export { explanationOf, type ServerEvent } from './schema.ts'
export { decodeReport, encodeReport, renderError, renderEvent } from './server-codec.ts'
export type { FleetTransport } from './transport.ts'
export { encodeWarning } from './warning.ts'
export { decode as decodeWire, encode as encodeWire } from './wire.ts'
