/**
 * HTTP as values. `serve` runs a handler (a function from request to response) on a TCP port, a unix socket or a socket
 * from systemd. `createHttpClient` is a client with timeouts and coded errors. `serveExchanges` is a faster listener
 * with a lower-level interface.
 * @packageDocumentation
 */
export {
  type InvalidAddress,
  inheritedSockets,
  isLocalOnly,
  type ListenAddress,
  parseListenAddress,
  renderListenAddress,
} from './address.ts'
export type { BrowserAccess } from './browser-guard.ts'
export { HttpError, type HttpErrorCode, wasNotSent } from './errors.ts'
export type {
  Exchange,
  ExchangeHandler,
  ExchangeLimits,
  ExchangeServeOptions,
  ResponseStream,
} from './exchange.ts'
export {
  createHttpClient,
  type FetchRequest,
  type FetchResponse,
  type HttpClient,
  type HttpClientOptions,
} from './fetch.ts'
export {
  bodyTooLarge,
  emptyResponse,
  type Handler,
  type HttpBody,
  type HttpHeaders,
  type HttpPeer,
  type HttpRequest,
  type HttpResponse,
  headerOf,
  jsonResponse,
  type PeerCertificate,
  type ReadOptions,
  readBytes,
  readJson,
  readText,
  textResponse,
} from './handler.ts'
export { serveExchanges } from './serve-fast.ts'
export { type HttpListener, type ServeLimits, type ServeOptions, serve } from './serve-node.ts'
export { fetchServerCertificates, type ServerCertificatesOptions } from './server-certificates.ts'
export {
  type ClientTls,
  followTlsFiles,
  machineCrlFile,
  type PeerTls,
  readTlsFiles,
  type ServerTls,
  type TlsCredentials,
  type TlsFiles,
  tlsWarnings,
} from './tls.ts'
export { throughWebProxy } from './web-proxy.ts'

// For other @cluster packages: frame streams, process limits, socket errors, and the log of refused clients.

export { hostOf } from './address.ts'
export { fileDescriptorsMax } from './capacity.ts'
export { openConnectionTls } from './connection-tls.ts'
export { errnoOf, toHttpError } from './errors.ts'
export {
  type FrameClientOptions,
  type FrameHeaders,
  type FrameReception,
  type FrameServerOptions,
  openFrames,
  serveFrames,
} from './frame-server.ts'
export type { FrameSender } from './frame-stream.ts'
export { isIpAddress } from './ip-address.ts'
export { exchangeLimits, processLimits, serveLimits } from './limits.ts'
export { createRefusalLog, type RefusalLog } from './refusal-log.ts'
export { skipIssuerDetails } from './server-certificates.ts'
export { statusText } from './status-text.ts'
