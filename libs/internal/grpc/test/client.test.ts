import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { selfSigned } from '@cluster/testing/support/self-signed'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { encodeFrame } from '../src/frame.ts'
import { createGrpcClient, field, type GrpcClientOptions, type GrpcError, message, method } from '../src/index.ts'
import { type GrpcServer, type ServedCall, startGrpcServer } from './grpc-server.ts'

const toStop: AsyncDisposable[] = []
afterEach(async () => {
  vi.useRealTimers()
  for (const one of toStop.splice(0).reverse()) await one[Symbol.asyncDispose]()
})

const word = message('Word', { text: field.text(1) })
const echo = method('/test.Words/Echo', word, word)

async function start(serve: (call: ServedCall) => void | Promise<void>, tls?: { key: string; cert: string }) {
  const server = await startGrpcServer(serve, tls)
  toStop.push(server)
  return server
}

function connect({ url }: Pick<GrpcServer, 'url'>, options: Partial<GrpcClientOptions> = {}) {
  const client = createGrpcClient({ url, ...options })
  toStop.push(client)
  return client
}

/** Time that only the test moves. Sockets work as ever. */
const stopTime = () =>
  vi.useFakeTimers({
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'setImmediate', 'performance'],
  })

const failure = (promise: Promise<unknown>): Promise<GrpcError> =>
  promise.then(
    (value) => {
      throw new Error(`it went well: ${JSON.stringify(value)}`)
    },
    (error) => error,
  )

const echoing = async ({ messages, send, end }: ServedCall): Promise<void> => {
  for await (const each of messages) send(each)
  end(0)
}

/** A server below HTTP/2: does with each connection what the test says. */
async function startRaw(onSocket: (socket: Socket) => void) {
  const sockets = new Set<Socket>()
  const server = createServer((socket) => {
    sockets.add(socket)
    socket.on('error', () => undefined)
    onSocket(socket)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  toStop.push({
    [Symbol.asyncDispose]: async () => {
      for (const socket of sockets) socket.destroy()
      server.close()
    },
  })
  const address = server.address()
  return { url: `http://127.0.0.1:${typeof address === 'object' && address !== null ? address.port : 0}` }
}

describe('a unary call', () => {
  it('gives the answer, of any size, also many at once', async () => {
    const client = connect(await start(echoing))
    const texts = ['', 'a', 'ä'.repeat(1_000_000), ...Array.from({ length: 300 }, (_, count) => String(count))]
    const answers = await Promise.all(texts.map((text) => client.call(echo, { text })))
    expect(answers.map(({ text }) => text)).toEqual(texts)
    expect(client.address()).toBe('127.0.0.1')
  })

  it('sends its metadata and its timeout to the server', async () => {
    let seen: ServedCall['headers'] = {}
    const server = await start(({ headers, send, end }) => {
      seen = headers
      send(word.encode({}))
      end(0)
    })
    await connect(server).call(echo, {}, { metadata: { token: 'abc' }, timeoutMs: 100_000 })
    expect(seen).toMatchObject({ token: 'abc', 'grpc-timeout': '100000m', te: 'trailers', ':path': '/test.Words/Echo' })
  })

  it.each([
    [3, 'grpc/invalid-argument'],
    [14, 'grpc/unavailable'],
    [16, 'grpc/unauthenticated'],
    [99, 'grpc/unknown'],
  ])("that ends with status %d fails with %s and the server's message", async (status, code) => {
    const server = await start(({ end }) => end(status, 'Größe: 100% (voll)'))
    expect(await failure(connect(server).call(echo, {}))).toMatchObject({ code, details: 'Größe: 100% (voll)' })
  })

  it('fails with the status that comes after an answer', async () => {
    const server = await start(({ send, end }) => {
      send(word.encode({}))
      end(15, 'lost')
    })
    expect((await failure(connect(server).call(echo, {}))).code).toBe('grpc/data-loss')
  })

  it('fails if the connection is refused, and has certainly not arrived', async () => {
    const server = await startGrpcServer(echoing)
    await server[Symbol.asyncDispose]()
    const error = await failure(connect(server).call(echo, {}))
    expect(error).toMatchObject({ code: 'grpc/unavailable', mayHaveArrived: false })
    expect(error.cause).toMatchObject({ code: 'http/connection-refused' })
  })

  it('fails when the connection is cut, and the next one makes a new connection', async () => {
    let calls = 0
    const server = await start(async (call) => {
      calls += 1
      if (calls === 1) call.stream.session?.destroy()
      else await echoing(call)
    })
    const client = connect(server)
    expect(await failure(client.call(echo, {}))).toMatchObject({ code: 'grpc/unavailable', mayHaveArrived: true })
    expect(await client.call(echo, { text: 'again' })).toEqual({ text: 'again' })
  })

  it('reconnects after GOAWAY', async () => {
    const server = await start(echoing)
    const client = connect(server)
    await client.call(echo, {})
    const [session] = server.sessions
    const closed = session === undefined ? undefined : once(session, 'close')
    session?.close()
    await closed
    expect(await client.call(echo, { text: 'again' })).toEqual({ text: 'again' })
  })

  it('ends with its time, and with its signal, and the server hears of it', async () => {
    const cancelled: Promise<unknown>[] = []
    let arrived = (): void => undefined
    const arrives = new Promise<void>((resolve) => {
      arrived = resolve
    })
    const server = await start(({ stream }) => {
      cancelled.push(once(stream, 'close'))
      arrived()
    })
    const client = connect(server)
    const stop = new AbortController()
    const stopped = failure(client.call(echo, {}, { signal: stop.signal }))
    await arrives
    stop.abort()
    expect((await stopped).code).toBe('grpc/cancelled')
    for (const limit of ['timeoutMs', 'idleTimeoutMs']) {
      expect((await failure(client.call(echo, {}, { [limit]: 50 }))).code).toBe('grpc/deadline-exceeded')
    }
    expect((await failure(client.call(echo, {}, { signal: stop.signal }))).mayHaveArrived).toBe(false)
    await Promise.all(cancelled)
  })

  it('may take as long as it likes while something comes', async () => {
    stopTime()
    const server = await start(async ({ stream, end }) => {
      const answer = encodeFrame(word.encode({ text: 'slow but sure' }))
      stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true })
      for (let at = 0; at < answer.length; at += 5) {
        stream.write(answer.subarray(at, at + 5))
        // A client that answers a ping has read everything before it.
        await new Promise<void>((resolve) => stream.session?.ping(() => resolve()))
        vi.advanceTimersByTime(1500)
      }
      end(0)
    })
    expect(await connect(server).call(echo, {}, { idleTimeoutMs: 2000 })).toEqual({ text: 'slow but sure' })
  })

  it.each(['timeoutMs', 'idleTimeoutMs'])('reads pending input before it times out, with %s', async (limit) => {
    stopTime()
    const server = await start(({ send, end }) => {
      // A program that was busy or asleep finds its time over, and the answer not read yet.
      vi.advanceTimersToNextTimer()
      send(word.encode({ text: 'in time' }))
      end(0)
    })
    expect(await connect(server).call(echo, {}, { [limit]: 1000 })).toEqual({ text: 'in time' })
  })

  it('refuses an answer that is too long, and one that is none', async () => {
    const long = connect(await start(echoing), { messageSizeBytesMax: 100 })
    expect((await failure(long.call(echo, { text: 'x'.repeat(200) }))).code).toBe('grpc/resource-exhausted')
    const nonsense = await start(({ send, end }) => {
      send(Buffer.from('nonsense'))
      end(0)
    })
    expect((await failure(connect(nonsense).call(echo, {}))).code).toBe('grpc/internal')
    const nothing = await start(({ end }) => end(0))
    expect((await failure(connect(nothing).call(echo, {}))).code).toBe('grpc/internal')
  })

  it.each([
    [404, 'grpc/unimplemented'],
    [503, 'grpc/unavailable'],
  ])('answered with HTTP status %d fails with %s', async (status, code) => {
    const server = await start(({ stream }) => {
      stream.respond({ ':status': status, 'content-type': 'text/plain' })
      stream.end('no such page')
    })
    expect((await failure(connect(server).call(echo, {}))).code).toBe(code)
  })

  it.each<[string, (socket: Socket) => void]>([
    ['closes the connection', (socket) => socket.end()],
    ['resets the connection', (socket) => socket.resetAndDestroy()],
  ])('to a server that %s fails', async (_, onSocket) => {
    const client = connect(await startRaw(onSocket))
    expect((await failure(client.call(echo, {}, { timeoutMs: 60_000 }))).code).toBe('grpc/unavailable')
  })

  it('to a server that speaks HTTP/1.1 says so', async () => {
    const url = await startRaw((socket) => socket.end('HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n'))
    expect((await failure(connect(url).call(echo, {}))).cause).toMatchObject({ code: 'http/invalid-answer' })
  })

  it('uses TLS and verifies the server', async () => {
    const tls = selfSigned('localhost')
    const server = await start(echoing, tls)
    expect(await connect(server, { tls: { ca: tls.cert } }).call(echo, { text: 'safe' })).toEqual({ text: 'safe' })
    const error = await failure(connect(server).call(echo, {}))
    expect(error).toMatchObject({ code: 'grpc/unavailable', mayHaveArrived: false, cause: { code: 'http/tls' } })
  })
})

describe('a streaming call', () => {
  it('gives them in order, in both directions, until the server ends', async () => {
    const stream = await connect(await start(echoing)).open(echo)
    for (const text of ['a', 'b', 'c']) stream.send({ text })
    stream.end()
    const read: string[] = []
    for await (const { text } of stream) read.push(text)
    expect(read).toEqual(['a', 'b', 'c'])
  })

  it('does not read faster than it is asked, and loses nothing', async () => {
    const count = 2000
    const server = await start(async ({ send, end }) => {
      for (let at = 0; at < count; at++) send(word.encode({ text: `${at} ${'x'.repeat(5000)}` }))
      end(0)
    })
    let at = 0
    for await (const { text } of await connect(server).open(echo)) {
      expect(text.startsWith(`${at} `)).toBe(true)
      at += 1
    }
    expect(at).toBe(count)
  })

  it('is cancelled by leaving the loop', async () => {
    let closed: Promise<unknown> | undefined
    const server = await start(({ stream, send }) => {
      closed = once(stream, 'close')
      send(word.encode({ text: 'first' }))
    })
    for await (const { text } of await connect(server).open(echo)) {
      expect(text).toBe('first')
      break
    }
    await closed
  })

  it('ends with its signal, and with the status of the server', async () => {
    const server = await start(({ headers, send, end }) => {
      send(word.encode({}))
      if (headers['fail'] !== undefined) end(11, 'gone')
    })
    const client = connect(server)
    const drain = async (options: Parameters<typeof client.open>[1], onMessage = (): void => undefined) => {
      for await (const _ of await client.open(echo, options)) onMessage()
    }
    expect(await failure(drain({ metadata: { fail: 'yes' } }))).toMatchObject({ code: 'grpc/out-of-range' })
    const stop = new AbortController()
    expect((await failure(drain({ signal: stop.signal }, () => stop.abort()))).code).toBe('grpc/cancelled')
  })

  it('ends when the server is silent, also to pings', async () => {
    // It says enough to count as connected, and never again anything.
    const silent = await startRaw((socket) => socket.write(Buffer.from('000000040000000000', 'hex')))
    const client = connect(silent, { keepAliveMs: 20, keepAliveTimeoutMs: 50 })
    const error = await failure(client.open(echo).then((stream) => stream[Symbol.asyncIterator]().next()))
    expect(error).toMatchObject({ code: 'grpc/unavailable', cause: { code: 'http/timeout' } })
  })
})
