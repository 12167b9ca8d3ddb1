/**
 * A load generator that writes prebuilt HTTP/2 frames. A real gRPC client costs as much for each call as a server does,
 * so on a small machine it would be the limit, and would make any two servers look alike. It is not a general client:
 * it reads no headers, takes a call without a message for a failure, and ignores the server's flow control windows.
 */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { connect as connectTls } from 'node:tls'
import type { LoadTarget } from '../kv/load.ts'

const frameTypes = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, windowUpdate: 8 }
const flags = { endStream: 1, ack: 1, endHeaders: 4 }
const windowBytes = 2 ** 30

function frame(type: number, flag: number, streamId: number, payload: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(9 + payload.length)
  bytes.writeUIntBE(payload.length, 0, 3)
  bytes[3] = type
  bytes[4] = flag
  bytes.writeUInt32BE(streamId, 5)
  bytes.set(payload, 9)
  return bytes
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}

/** Adds gRPC's length prefix. */
export const prefixed = (message: Buffer): Buffer => Buffer.concat([Buffer.of(0), uint32(message.length), message])

// HPACK (RFC 7541): the first call adds four headers to the server's table, and later calls refer to them.
const literal = (text: string): Buffer => Buffer.concat([Buffer.of(text.length), Buffer.from(text)])
const firstHeaders = (path: string): Buffer =>
  Buffer.concat([
    ...[Buffer.of(0x83, 0x86, 0x44), literal(path), Buffer.of(0x41), literal('bench')],
    ...[Buffer.of(0x5f), literal('application/grpc'), Buffer.of(0x40), literal('te'), literal('trailers')],
  ])
const laterHeaders = Buffer.of(0x83, 0x86, 0xc1, 0xc0, 0xbf, 0xbe)

export type CallListener = { readonly onData: (bytes: Buffer) => void; readonly onEnd: () => void }

/** A connection for the calls of one method. */
export class LoadConnection implements Disposable {
  readonly #socket: Socket
  readonly #path: string
  readonly #calls = new Map<number, CallListener>()
  #nextId = 1
  #rest: Buffer = Buffer.alloc(0)
  #unacknowledgedBytes = 0

  constructor({ host, port, ca }: LoadTarget, path: string) {
    this.#path = path
    this.#socket = ca === undefined ? connect(port, host) : connectTls({ host, port, ca, ALPNProtocols: ['h2'] })
    this.#socket.setNoDelay()
    this.#socket.on('data', (chunk: Buffer) => this.#read(chunk)).on('error', () => undefined)
    this.#socket.on('close', () => {
      for (const { onEnd } of [...this.#calls.values()]) onEnd()
    })
    const initialWindow = Buffer.concat([Buffer.of(0, 4), uint32(windowBytes)])
    this.#socket.write('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')
    this.#socket.write(frame(frameTypes.settings, 0, 0, initialWindow))
    this.#socket.write(frame(frameTypes.windowUpdate, 0, 0, uint32(windowBytes)))
  }

  static async open(target: LoadTarget, path: string): Promise<LoadConnection> {
    const connection = new LoadConnection(target, path)
    await once(connection.#socket, 'data')
    return connection
  }

  get isClosed(): boolean {
    return this.#socket.destroyed
  }

  /** Sends prefixed messages of at most 16 KiB together, and half-closes. */
  call(body: Buffer, listener: CallListener): void {
    const id = this.#nextId
    this.#nextId += 2
    this.#calls.set(id, listener)
    this.#socket.write(
      frame(frameTypes.headers, flags.endHeaders, id, id === 1 ? firstHeaders(this.#path) : laterHeaders),
    )
    this.#socket.write(frame(frameTypes.data, flags.endStream, id, body))
  }

  #read(chunk: Buffer): void {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    let at = 0
    this.#socket.cork()
    while (bytes.length - at >= 9) {
      const end = at + 9 + bytes.readUIntBE(at, 3)
      if (end > bytes.length) break
      this.#onFrame(
        bytes.readUInt8(at + 3),
        bytes.readUInt8(at + 4),
        bytes.readUInt32BE(at + 5),
        bytes.subarray(at + 9, end),
      )
      at = end
    }
    this.#socket.uncork()
    this.#rest = bytes.subarray(at)
  }

  #onFrame(type: number, flag: number, id: number, payload: Buffer): void {
    const call = this.#calls.get(id)
    if (type === frameTypes.data) {
      call?.onData(payload)
      this.#unacknowledgedBytes += payload.length
      if (this.#unacknowledgedBytes < windowBytes / 2) return
      this.#socket.write(frame(frameTypes.windowUpdate, 0, 0, uint32(this.#unacknowledgedBytes)))
      this.#unacknowledgedBytes = 0
    } else if (type === frameTypes.reset || (type === frameTypes.headers && flag & flags.endStream)) {
      this.#calls.delete(id)
      call?.onEnd()
    } else if ((type === frameTypes.settings || type === frameTypes.ping) && !(flag & flags.ack)) {
      this.#socket.write(frame(type, flags.ack, 0, type === frameTypes.ping ? payload : Buffer.alloc(0)))
    }
  }

  [Symbol.dispose](): void {
    this.#socket.destroy()
  }
}

export type Load = {
  readonly path: string
  /** Prefixed requests, which are sent in turn. */
  readonly bodies: readonly Buffer[]
  /** A shorter response is a failure. */
  readonly responseBytesMin: number
  readonly connections: number
  /** The concurrent calls on each connection. */
  readonly callsEach: number
}

/** Keeps the calls in flight for a time, and counts those that succeeded and failed. */
export async function runLoad(target: LoadTarget, load: Load, seconds: number) {
  const { path, bodies, responseBytesMin, connections, callsEach } = load
  const open = await Promise.all(Array.from({ length: connections }, () => LoadConnection.open(target, path)))
  const startMs = performance.now()
  let [sent, calls, failures] = [0, 0, 0]
  const repeat = (connection: LoadConnection) =>
    new Promise<void>((resolve) => {
      let sizeBytes = 0
      const send = (): void => connection.call(bodies[sent++ % bodies.length] ?? Buffer.alloc(0), listener)
      const listener: CallListener = {
        onData: ({ length }) => {
          sizeBytes += length
        },
        onEnd: () => {
          if (sizeBytes >= responseBytesMin) calls += 1
          else failures += 1
          sizeBytes = 0
          if (connection.isClosed || performance.now() - startMs > seconds * 1000) resolve()
          else send()
        },
      }
      send()
    })
  await Promise.all(open.flatMap((connection) => Array.from({ length: callsEach }, () => repeat(connection))))
  const tookSeconds = (performance.now() - startMs) / 1000
  for (const connection of open) connection[Symbol.dispose]()
  return { count: calls, failures, seconds: tookSeconds }
}
