/**
 * The part of this package that opens no socket: what a request handler needs. It runs in a browser too.
 * @packageDocumentation
 */
export { isLocalOnly, type ListenAddress, renderListenAddress, urlHostname } from './address.ts'
export { HttpError } from './errors.ts'
export {
  acceptsGzip,
  asksForWebSocket,
  getHeader,
  type Handler,
  type HttpBody,
  type HttpHeaders,
  type HttpRequest,
  type HttpResponse,
  readBytes,
  readText,
  textResponse,
} from './handler.ts'
export { createMessageSocketPair, type MessageSocket, type SocketMessage } from './message-socket.ts'
