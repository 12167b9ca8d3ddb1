/**
 * The default limits of each listener, and the limits that all listeners of a process share. docs/operating.md lists
 * these numbers, and a test keeps the two equal.
 */
const mebibyte = 1024 * 1024

/** The defaults of `serveExchanges`, which serves the store's API. */
export const defaultExchangeLimits = {
  headSizeBytesMax: mebibyte,
  bodySizeBytesMax: 10 * mebibyte + 64 * 1024,
  headTimeoutMs: 10_000,
  bodyTimeoutMs: 60_000,
  stallTimeoutMs: 120_000,
  /** Longer than the idle timeouts of load balancers and NAT gateways, which clients already have to handle. */
  idleTimeoutMs: 600_000,
  /**
   * The most pipelined input that is buffered during a response. Above it reading pauses, and a disconnect goes
   * unnoticed.
   */
  aheadSizeBytesMax: 64 * 1024,
  aheadTimeoutMs: 10_000,
  connectionsMax: 16_384,
  writeHighWaterBytes: 64 * 1024,
} as const

/** The defaults of `serve`, which serves fleetd's API. */
export const defaultServeLimits = {
  headerSizeBytesMax: 16 * 1024,
  bodySizeBytesMax: 16 * mebibyte,
  headTimeoutMs: 10_000,
  requestTimeoutMs: 60_000,
  stallTimeoutMs: 120_000,
  keepAliveTimeoutMs: 75_000,
  connectionsMax: 4096,
} as const

/** The limits of all listeners of a process together. */
export const processWideListenerLimits = {
  /** The file descriptors that are reserved for the log, snapshots and other files. */
  descriptorsKept: 150,
  /** The maximum number of concurrent TLS handshakes. A further one aborts the oldest. */
  handshakesMax: 256,
  /**
   * The memory for incomplete requests, and for long heads of streamed responses. Above it, the slowest clients are
   * disconnected.
   */
  incomingBytesMax: 64 * mebibyte,
  /** The memory for responses that clients have not read yet. Above it, the slowest clients are disconnected. */
  outgoingBytesMax: 64 * mebibyte,
} as const
