/** A server with three small methods, on a port that it shares with HTTP/1.1. */
import { once } from 'node:events'
import { type ClientHttp2Session, connect } from 'node:http2'
import { type ExchangeServeOptions, serveExchanges } from '@cluster/http'
import { onTestFinished } from 'vitest'
import {
  createGrpcClient,
  createGrpcServer,
  field,
  GrpcError,
  type GrpcServerOptions,
  message,
  method,
  streamHandler,
  streamingMethod,
  unaryHandler,
} from '../src/index.ts'

export const note = message('Note', { text: field.text(1), size: field.int64(2), blob: field.bytes(3) })
export const echo = method('/test.Notes/Echo', note, note)
export const chat = streamingMethod('/test.Notes/Chat', note, note)
export const flood = streamingMethod('/test.Notes/Flood', note, note)

export function createHandlers() {
  const seen = { waiting: 0, aborted: [] as string[], flooded: 0 }
  const handlers = [
    unaryHandler(echo, async ({ text, size, blob }, call) => {
      if (text === 'refuse') throw new GrpcError('grpc/not-found', 'ours', { details: '100% gone: ü' })
      if (text === 'who' && call.peer?.kind === 'tcp')
        return { text: call.peer.certificate?.commonName, blob: Buffer.alloc(size) }
      if (text === 'bug') throw new Error('secret')
      if (text !== 'wait') return { text: call.metadata('token') ?? text, size: blob.length, blob: Buffer.alloc(size) }
      seen.waiting += 1
      await once(call.signal, 'abort')
      seen.aborted.push(call.signal.reason.code)
      return {}
    }),
    streamHandler(chat, async (stream) => {
      for await (const { text } of stream.requests) {
        if (text === 'refuse') throw new GrpcError('grpc/aborted', 'enough')
        stream.send({ text })
      }
    }),
    streamHandler(flood, async (stream) => {
      for (; !stream.signal.aborted; seen.flooded += 1) {
        if (!stream.send({ blob: Buffer.alloc(100_000) })) await stream.drained()
      }
      seen.aborted.push(stream.signal.reason.code)
    }),
  ]
  return { seen, findHandler: (path: string) => handlers.find((handler) => handler.path === path) }
}

export async function start(options: Partial<GrpcServerOptions> = {}, listening: Partial<ExchangeServeOptions> = {}) {
  const { seen, findHandler } = createHandlers()
  const listener = await serveExchanges((exchange) => exchange.respond(200, '', 'one'), {
    listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
    http2: createGrpcServer({ findHandler, ...options }),
    ...listening,
  })
  const channel = createGrpcClient({ url: listener.url, messageSizeBytesMax: 2 ** 26 })
  onTestFinished(async () => {
    await channel[Symbol.asyncDispose]()
    await listener.close(0)
  })
  const openSession = (): ClientHttp2Session => {
    const session = connect(listener.url).on('error', () => undefined)
    onTestFinished(() => session.destroy())
    return session
  }
  return { seen, channel, listener, openSession }
}

export const request = (session: ClientHttp2Session, path: string, headers = {}) =>
  session
    .request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', ...headers })
    .on('error', () => undefined)
