/**
 * A minimal HTTP/1.1 client, so that its overhead barely affects the measurement. Each connection has one request in
 * flight. Both servers are measured with the same code.
 */
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'

export type LoadTarget = {
  readonly host: string
  readonly port: number
  /** A unix socket, used instead of `host` and `port`. */
  readonly path?: string
  /** The CA certificate of the server. If it is set, the client uses TLS. */
  readonly ca?: string | undefined
}

/** Makes the bytes of the n-th request. */
export type RequestMaker = (n: number) => Buffer

export type LoadResult = {
  readonly requests: number
  readonly seconds: number
  /** Answers with a status of 400 or more, and broken connections. */
  readonly failures: number
  /** Every latency in ms, ascending. */
  readonly latenciesMs: Float64Array
}

export type LoadOptions = {
  readonly target: LoadTarget
  readonly connections: number
  readonly make: RequestMaker
  /** Ends after this many seconds, or after `requestsMax` requests. */
  readonly seconds: number
  readonly requestsMax?: number
  /** The average request rate; the client catches up after a stall. Default: unlimited. */
  readonly perSecond?: number
}

/** Sends requests over all connections until `seconds` have passed or `requestsMax` requests are sent. */
export function runLoad({
  target,
  connections,
  make,
  seconds,
  requestsMax,
  perSecond,
}: LoadOptions): Promise<LoadResult> {
  const limit = requestsMax ?? Number.POSITIVE_INFINITY
  let startMs = performance.now()
  let endMs = Number.POSITIVE_INFINITY
  /** Requests start only when all connections are open, so that TLS handshakes are not measured. */
  const waiting: (() => void)[] = []
  const enter = (begin: () => void): void => {
    waiting.push(begin)
    if (waiting.length < connections) return
    startMs = performance.now()
    endMs = startMs + seconds * 1000
    for (const one of waiting) one()
  }
  let latencies = new Float64Array(1 << 16)
  let sent = 0
  let answered = 0
  let failures = 0
  const keep = (latencyMs: number): void => {
    if (answered === latencies.length) {
      const longer = new Float64Array(answered * 2)
      longer.set(latencies)
      latencies = longer
    }
    latencies[answered++] = latencyMs
  }
  return new Promise((resolve, reject) => {
    let open = connections
    const leave = (): void => {
      open -= 1
      if (open > 0) return
      const latenciesMs = latencies.slice(0, answered).sort()
      resolve({ requests: answered, seconds: (performance.now() - startMs) / 1000, failures, latenciesMs })
    }
    for (let one = 0; one < connections; one += 1) {
      let beganMs = 0
      // Callbacks instead of promises, because the client competes with the server for CPU time.
      connectWire(target, {
        onOpen: (wire) => enter(() => next(wire)),
        onAnswer: (wire, status) => {
          keep(performance.now() - beganMs)
          if (status >= 400) failures += 1
          next(wire)
        },
        onBroken: (error) => {
          if (answered === 0) return reject(error)
          failures += 1
          leave()
        },
      })
      const next = (wire: Socket): void => {
        beganMs = performance.now()
        if (sent >= limit || beganMs >= endMs) {
          wire.removeAllListeners('close')
          wire.destroy()
          leave()
          return
        }
        const earlyMs = perSecond === undefined ? 0 : startMs + (1000 * sent) / perSecond - beganMs
        if (earlyMs > 0) setTimeout(() => wire.destroyed || next(wire), earlyMs)
        else wire.write(make(sent++))
      }
    }
  })
}

/** The value below which this share of the (ascending) values lies. */
export function percentile(ascending: Float64Array, share: number): number {
  return ascending[Math.min(ascending.length - 1, Math.floor(ascending.length * share))] ?? Number.NaN
}

/** One keep-alive connection. */
export type LoadConnection = {
  /** The status of the answer, once it is complete; 0 when the connection broke. */
  readonly ask: (request: Buffer) => Promise<number>
  readonly close: () => void
}

export function openConnection(target: LoadTarget): Promise<LoadConnection> {
  return new Promise((resolve, reject) => {
    let settle: (status: number) => void = () => undefined
    connectWire(target, {
      onOpen: (socket) =>
        resolve({
          ask: (request) =>
            new Promise((answer) => {
              settle = answer
              socket.write(request)
            }),
          close: () => socket.destroy(),
        }),
      onAnswer: (_, status) => settle(status),
      onBroken: (error) => {
        reject(error)
        settle(0)
      },
    })
  })
}

type WireEvents = {
  readonly onOpen: (socket: Socket) => void
  /** The status of an answer that is complete. */
  readonly onAnswer: (socket: Socket, status: number) => void
  readonly onBroken: (error: Error) => void
}

const headEnd = Buffer.from('\r\n\r\n')

function connectWire(target: LoadTarget, { onOpen, onAnswer, onBroken }: WireEvents): void {
  const { host, port, ca } = target
  const socket = ca === undefined ? connect(target) : connectTls({ host, port, ca })
  socket.setNoDelay()
  let pending: Buffer | undefined
  let broken = new Error(`${host}:${port} closed the connection`)
  socket.on('error', (error) => {
    broken = error
  })
  socket.on('close', () => onBroken(broken))
  socket.once(ca === undefined ? 'connect' : 'secureConnect', () => onOpen(socket))
  socket.on('data', (chunk: Buffer) => {
    const bytes = pending === undefined ? chunk : Buffer.concat([pending, chunk])
    const end = bytes.indexOf(headEnd)
    if (end === -1 || bytes.length < end + 4 + lengthOf(bytes, end)) {
      pending = bytes
      return
    }
    pending = undefined
    onAnswer(socket, statusOf(bytes))
  })
}

/** `HTTP/1.1 200`: the status code is at a fixed offset. */
const statusOf = (bytes: Buffer): number =>
  ((bytes[9] ?? 48) - 48) * 100 + ((bytes[10] ?? 48) - 48) * 10 + ((bytes[11] ?? 48) - 48)

const lengthName = Buffer.from('Content-Length: ')

/** Content-Length, which both servers send with short answers; chunked answers are not asked for here. */
function lengthOf(bytes: Buffer, end: number): number {
  const at = bytes.indexOf(lengthName)
  if (at === -1 || at > end) return 0
  let length = 0
  for (let index = at + lengthName.length; ; index += 1) {
    const digit = (bytes[index] ?? 0) - 48
    if (digit < 0 || digit > 9) return length
    length = length * 10 + digit
  }
}
