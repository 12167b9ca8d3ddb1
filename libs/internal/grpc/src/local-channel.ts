/** Calls handlers within the process, with the same messages, errors, deadlines and backpressure as on the network. */
import type { HttpPeer } from '@cluster/http'
import type { CallOptions, GrpcChannel } from './client.ts'
import { GrpcError } from './errors.ts'
import type { MethodHandler, ServerCall } from './handler.ts'
import { asBuffer } from './message.ts'
import { MessageQueue } from './message-queue.ts'

type Caller = Pick<ServerCall, 'peer' | 'metadata'>

const highWaterBytes = 256 * 1024

/**
 * Creates a channel to handlers in this process.
 *
 * @param findHandler returns the handler of a method's path
 * @param peer the client on whose behalf the calls are made
 * @param metadata that client's metadata, which every call carries besides its own
 */
export function createLocalChannel(
  findHandler: (path: string) => MethodHandler | undefined,
  peer?: HttpPeer,
  metadata: ServerCall['metadata'] = () => undefined,
): GrpcChannel {
  const start = (path: string, options: CallOptions) =>
    startCall(findHandler(path) ?? unimplemented(path), { peer, metadata }, options)
  return {
    async call(method, request, options = {}) {
      const bytes = method.request.encode(request)
      const call = start(method.path, options)
      call.requests.push(bytes)
      call.requests.end()
      for await (const response of call.read()) return method.response.decode(response)
      throw new GrpcError('grpc/internal', `${method.path} ended without an answer`)
    },
    async open(method, options = {}) {
      const call = start(method.path, options)
      return {
        send: (request) => call.requests.push(method.request.encode(request)),
        end: () => call.requests.end(),
        async *[Symbol.asyncIterator]() {
          for await (const response of call.read()) yield method.response.decode(response)
        },
      }
    },
  }
}

function unimplemented(path: string): never {
  throw new GrpcError('grpc/unimplemented', `unknown method ${path}`)
}

function startCall(handler: MethodHandler, caller: Caller, { metadata, signal, timeoutMs }: CallOptions) {
  const controller = new AbortController()
  const waiting: (() => void)[] = []
  const release = (): void => {
    for (const resolve of waiting.splice(0)) resolve()
  }
  const requests = new MessageQueue()
  const responses = new MessageQueue(release)
  let isOver = false
  const finish = (error?: Error): void => {
    isOver = true
    clearTimeout(deadline)
    signal?.removeEventListener('abort', cancel)
    responses.end(error)
    release()
  }
  const abort = (error: GrpcError): void => {
    if (isOver) return
    finish(error)
    requests.abort(error)
    controller.abort(error)
  }
  const cancel = (): void => abort(new GrpcError('grpc/cancelled', `${handler.path} was cancelled`))
  const expire = (): void =>
    abort(new GrpcError('grpc/deadline-exceeded', `${handler.path} did not answer within ${timeoutMs} ms`))
  const deadline = timeoutMs === undefined ? undefined : setTimeout(expire, timeoutMs)
  signal?.addEventListener('abort', cancel)

  const call: ServerCall = {
    metadata: (name) => metadata?.[name] ?? caller.metadata(name),
    peer: caller.peer,
    signal: controller.signal,
  }
  const hasRoom = (): boolean => isOver || responses.sizeBytes < highWaterBytes
  const send = (response: Uint8Array): boolean => {
    // A copy, because the caller may keep and modify the views that decoding returns.
    responses.push(asBuffer(new Uint8Array(response)))
    return hasRoom()
  }
  const drained = async (): Promise<void> => {
    if (!hasRoom()) await new Promise<void>((resolve) => waiting.push(resolve))
  }
  const run = async (): Promise<void> => {
    if (handler.kind === 'stream') return handler.handle({ ...call, requests, send, drained })
    for await (const request of requests) return void send(await handler.handle(request, call))
  }
  if (signal?.aborted === true) cancel()
  else run().then(() => finish(), finish)

  async function* read() {
    try {
      yield* responses
    } finally {
      if (handler.kind === 'stream') cancel()
    }
  }
  return { requests, read }
}
