/**
 * HTTP servers and clients. `serve` runs a handler (a function from request to response) on a TCP port, a unix socket
 * or a socket from systemd. `createHttpClient` is a client with timeouts and error codes. `serveExchanges` is a faster
 * server with a lower-level interface.
 * @packageDocumentation
 */
export {
  type InvalidAddress,
  isLocalOnly,
  type ListenAddress,
  parseListenAddress,
  renderListenAddress,
  socketActivationSockets,
} from './address.ts'
export type { AllowedHostsAndOrigins } from './browser-guard.ts'
export { HttpError, type HttpErrorCode, isRequestNotSentError } from './errors.ts'
export type { Exchange, ExchangeHandler, ExchangeLimits, ExchangeServeOptions, ResponseStream } from './exchange.ts'
export {
  createHttpClient,
  type FetchRequest,
  type FetchResponse,
  type HttpClient,
  type HttpClientOptions,
} from './fetch.ts'
export { decodedBody, withGzip } from './gzip.ts'
export {
  emptyResponse,
  getHeader,
  type Handler,
  type HttpBody,
  type HttpHeaders,
  type HttpPeer,
  type HttpRequest,
  type HttpResponse,
  jsonResponse,
  type PeerCertificate,
  type ReadBodyOptions,
  readBytes,
  readJson,
  readText,
  type StreamedBody,
  textResponse,
} from './handler.ts'
export type { Http2Acceptor, Http2Connection, Http2Handover } from './http2-handover.ts'
export type { MessageSocket, SocketMessage } from './message-socket.ts'
export { serveExchanges } from './serve-fast.ts'
export { type HttpListener, type ServeLimits, type ServeOptions, serve } from './serve-node.ts'
export { fetchServerCertificates, type ServerCertificatesOptions } from './server-certificates.ts'
export type { ServerOwnerPolicy } from './server-owner.ts'
export {
  type ClientTls,
  type PeerTls,
  readReloadableTlsFiles,
  readTlsFiles,
  type ServerTls,
  type TlsCredentials,
  type TlsFiles,
  tls12CipherSuites,
} from './tls.ts'
export { withHttpProxy } from './web-proxy.ts'
