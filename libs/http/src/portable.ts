/**
 * The part of this package that opens no socket: what a request handler needs. It runs in a browser too.
 * @packageDocumentation
 */
export { isLocalOnly, type ListenAddress, renderListenAddress, urlHostname } from './address.ts'
export { HttpError } from './errors.ts'
export {
  acceptsGzip,
  getHeader,
  type Handler,
  type HttpBody,
  type HttpHeaders,
  type HttpRequest,
  type HttpResponse,
  readBytes,
  readText,
} from './handler.ts'
