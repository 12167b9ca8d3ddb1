/**
 * The part of this package that opens no socket: what a request handler needs. It runs in a browser too.
 * @packageDocumentation
 */
export { hostOf, isLocalOnly, type ListenAddress, renderListenAddress } from './address.ts'
export { HttpError } from './errors.ts'
export {
  type Handler,
  type HttpBody,
  type HttpHeaders,
  type HttpRequest,
  type HttpResponse,
  headerOf,
  readText,
} from './handler.ts'
