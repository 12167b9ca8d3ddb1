/**
 * For the other packages of this repository. These names may change in any release.
 * @packageDocumentation
 */

export { urlHostname } from './address.ts'
export { fileDescriptorsMax, processConnectionLimiter } from './capacity.ts'
export { createTlsConnector, type TlsConnector } from './connection-tls.ts'
export { systemErrorCode, toHttpError } from './errors.ts'
export { FairQueue } from './fair-queue.ts'
export {
  type FrameClientOptions,
  type FrameHeaders,
  type FrameServerOptions,
  type FrameStreamAdmission,
  type JsonResponse,
  openFrameStream,
  serveFrameStreams,
} from './frame-server.ts'
export type { FrameSender } from './frame-stream.ts'
export { bodyTooLarge } from './handler.ts'
export { probeHttpServer, probeTcpServer, type ServerProbe } from './health-probes.ts'
export { isIpAddress } from './ip-address.ts'
export { defaultExchangeLimits, defaultServeLimits, handshakeLimits, processWideListenerLimits } from './limits.ts'
export { countedBytesMax, MemoryBudget, type MemoryBudgetConsumer } from './memory-budget.ts'
export { createRefusedConnectionLog, type RefusedConnectionLog } from './refusal-log.ts'
export { verifyServerOwner } from './server-owner.ts'
export { statusText } from './status-text.ts'
export { holdTcpPorts, probeTcpPort, type TcpProbeOptions } from './tcp-ports.ts'
export { defaultCrlFileForCa, tlsWarnings } from './tls.ts'
