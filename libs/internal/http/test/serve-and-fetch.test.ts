import { spawn } from 'node:child_process'
import { pbkdf2, randomBytes } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { mkdtemp, rename, rm, stat, writeFile } from 'node:fs/promises'
import { connect, createServer, type Server, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { isClusterError } from '@cluster/prelude'
import { build } from 'tsup'
import { afterEach, describe, expect, it, vi } from 'vitest'
import {
  createHttpClient,
  emptyResponse,
  type FetchRequest,
  getHeader,
  type Handler,
  type HttpClientOptions,
  HttpError,
  isRequestNotSentError,
  jsonResponse,
  type ListenAddress,
  readBytes,
  readJson,
  readText,
  type ServeOptions,
  serve,
  textResponse,
} from '../src/index.ts'

const toStop: (() => unknown)[] = []
afterEach(async () => {
  vi.useRealTimers()
  for (const stop of toStop.splice(0).reverse()) await stop()
})

const loopback: ListenAddress = { kind: 'tcp', host: '127.0.0.1', port: 0 }

async function listen(handler: Handler, options: Partial<ServeOptions> = {}) {
  const listener = await serve(handler, { listen: loopback, access: { hosts: ['a'] }, ...options })
  toStop.push(() => listener.close(0))
  return listener
}

function client(options: HttpClientOptions = {}) {
  const made = createHttpClient(options)
  toStop.push(() => made[Symbol.asyncDispose]())
  return made
}

async function ask(request: FetchRequest) {
  const response = await client().fetch(request)
  return { status: response.status, headers: response.headers, text: await readText(response.body) }
}

const codeOf = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'no error',
    (error) => (isClusterError(error) ? error.code : String(error)),
  )

function portOf(server: Server): number {
  const address = server.address()
  return address !== null && typeof address === 'object' ? address.port : 0
}

/** The descriptor behind a listening server, which node shows only to itself. */
function descriptorOf(server: object): number {
  const handle: unknown = '_handle' in server ? server._handle : undefined
  const fd: unknown = typeof handle === 'object' && handle !== null && 'fd' in handle ? handle.fd : undefined
  if (typeof fd !== 'number') throw new Error('node hides the descriptor of a server')
  return fd
}

/** A TCP server that does with each connection what the test says. */
async function rawServer(onSocket: (socket: Socket) => void): Promise<string> {
  const sockets = new Set<Socket>()
  const server: Server = createServer((socket) => {
    sockets.add(socket)
    socket.on('error', () => undefined)
    onSocket(socket)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  toStop.push(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return `http://127.0.0.1:${portOf(server)}`
}

/** No time passes for a client until its server has fallen silent, however busy the machine is. */
const stopTime = () => vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
/** The client reads what has come, and then hears nothing until it gives up. */
const fallSilent = (): void => void setImmediate(() => setImmediate(() => vi.advanceTimersByTime(100)))

/** Sends bytes as they are and gives everything that comes back until the server closes. */
async function sendRaw(url: string, text: string): Promise<string> {
  const { hostname, port } = new URL(url)
  const socket = connect({ host: hostname, port: Number(port) })
  toStop.push(() => socket.destroy())
  socket.end(text)
  let answer = ''
  for await (const chunk of socket) answer += String(chunk)
  return answer
}

const temporaryFolder = async (): Promise<string> => {
  const folder = await mkdtemp(join(tmpdir(), 'cluster-http-'))
  toStop.push(() => rm(folder, { recursive: true }))
  return folder
}

describe('a request that is answered', () => {
  it('arrives as a value and comes back as one', async () => {
    const { url } = await listen(async (request) =>
      jsonResponse(
        201,
        {
          method: request.method,
          path: request.path,
          query: [...request.query],
          tags: request.headers.filter(([name]) => name === 'X-Tag').map(([, value]) => value),
          body: await readJson(request.body),
          peer: request.peer.kind,
        },
        [
          ['X-Many', 'a'],
          ['X-Many', 'b'],
        ],
      ),
    )
    const answer = await ask({
      url: `${url}/a%20b/c%40d?x=1&y=%26`,
      method: 'PUT',
      headers: [
        ['X-Tag', 'one'],
        ['X-Tag', 'two'],
      ],
      body: '{"ä":1}',
    })
    expect(answer.status).toBe(201)
    expect(JSON.parse(answer.text)).toEqual({
      method: 'PUT',
      path: '/a%20b/c%40d',
      query: [
        ['x', '1'],
        ['y', '&'],
      ],
      tags: ['one', 'two'],
      body: { ä: 1 },
      peer: 'tcp',
    })
    expect(answer.headers.filter(([name]) => name === 'X-Many')).toHaveLength(2)
  })

  it('uses one connection for requests that follow each other', async () => {
    const ports = new Set<number>()
    const { url } = await listen((request) => {
      if (request.peer.kind === 'tcp') ports.add(request.peer.port)
      return textResponse(200, 'ok')
    })
    const one = client()
    for (let count = 0; count < 3; count++) {
      const method = count === 1 ? 'POST' : 'GET'
      await readText((await one.fetch({ url, method, ...(count === 1 ? { body: 'unread' } : {}) })).body)
    }
    expect(ports.size).toBe(1)
  })

  it('has no body for HEAD, and the length that GET would have', async () => {
    const { url } = await listen(() => textResponse(200, 'four'))
    const answer = await ask({ url, method: 'HEAD' })
    expect([answer.text, getHeader(answer.headers, 'content-length')]).toEqual(['', '5'])
  })

  it('streams: the head comes before the body is known', async () => {
    let release = (): void => undefined
    const released = new Promise<void>((resolve) => {
      release = resolve
    })
    const { url } = await listen(() => ({
      status: 200,
      body: (async function* () {
        await released
        yield 'one '
        yield new TextEncoder().encode('two')
      })(),
    }))
    const response = await client().fetch({ url })
    expect(response.status).toBe(200)
    release()
    expect(await readText(response.body)).toBe('one two')
  })

  it('notifies the handler when the client disconnects', async () => {
    let gone = (): void => undefined
    const isGone = new Promise<void>((resolve) => {
      gone = resolve
    })
    const { url } = await listen((request) => {
      request.signal.addEventListener('abort', gone)
      return {
        status: 200,
        body: (async function* () {
          yield 'x'
          await isGone
        })(),
      }
    })
    const response = await client().fetch({ url })
    response.discard()
    await isGone
  })
})

describe('a handler that fails', () => {
  it.each([
    [new Error('secret'), 500, 'internal error\n'],
    [new HttpError('http/bad-request', 'no such field'), 400, 'no such field\n'],
  ])('becomes a status: %s', async (error, status, text) => {
    const { url } = await listen(() => {
      throw error
    })
    expect(await ask({ url })).toMatchObject({ status, text })
  })

  it('cuts the connection when a stream breaks off, so that a part is not taken for the whole', async () => {
    const { url } = await listen(() => ({
      status: 200,
      body: (async function* () {
        yield 'a part'
        throw new Error('broken')
      })(),
    }))
    expect(await codeOf(ask({ url }))).toBe('http/connection-reset')
  })
})

describe('limits', () => {
  it.each([
    ['with its length', 'length'],
    ['in chunks', 'chunked'],
  ])('a body that is too large, sent %s, is answered with 413', async (_, way) => {
    const { url } = await listen(async (request) => textResponse(200, await readText(request.body)), {
      limits: { bodySizeBytesMax: 1000 },
    })
    const body = 'x'.repeat(5_000_000)
    const answer =
      way === 'chunked'
        ? await sendRaw(
            url,
            `PUT / HTTP/1.1\r\nHost: a\r\nConnection: close\r\nTransfer-Encoding: chunked\r\n\r\n${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n`,
          ).then((text) => Number(text.split(' ')[1]))
        : await ask({ url, method: 'PUT', body }).then(({ status }) => status)
    expect(answer).toBe(413)
  })

  it('a head that is too long is answered with 431', async () => {
    const { url } = await listen(() => textResponse(200, 'ok'))
    expect(await sendRaw(url, `GET / HTTP/1.1\r\nHost: a\r\nX: ${'x'.repeat(20_000)}\r\n\r\n`)).toMatch(
      /^HTTP\/1.1 431 /,
    )
  })
})

describe('malformed requests', () => {
  it.each([
    ['garbage', 'hello\r\n\r\n'],
    ['a bad escape', 'GET /%zz HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'],
    ['no path', 'GET nowhere HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n'],
    ['no host', 'GET / HTTP/1.1\r\nConnection: close\r\n\r\n'],
    ['two lengths', 'PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\nxx'],
    [
      'length and chunks',
      'PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n',
    ],
  ])('%s is answered with 400', async (_, text) => {
    const { url } = await listen(() => textResponse(200, 'ok'))
    expect(await sendRaw(url, text)).toMatch(/^HTTP\/1.1 400 /)
  })

  it('are not asked for twice: the next client is served', async () => {
    const { url } = await listen(() => textResponse(200, 'ok'))
    await sendRaw(url, 'hello\r\n\r\n')
    expect((await ask({ url })).status).toBe(200)
  })
})

describe('unix sockets', () => {
  it('serve under the mode asked for, and vanish when closed', async () => {
    const path = join(await temporaryFolder(), 'a.sock')
    const listener = await listen((request) => textResponse(200, request.peer.kind), {
      listen: { kind: 'unix', path, mode: 0o600 },
    })
    expect((await stat(path)).mode & 0o777).toBe(0o600)
    expect((await ask({ url: 'http://any/x', socketPath: path })).text).toBe('unix\n')
    await listener.close(0)
    await expect(stat(path)).rejects.toMatchObject({ code: 'ENOENT' })
  })

  it('replace a stale socket file', async () => {
    const path = join(await temporaryFolder(), 'a.sock')
    const child = spawn(process.execPath, [
      '-e',
      `require('net').createServer().listen(${JSON.stringify(path)}, () => console.log('up'))`,
    ])
    await once(child.stdout, 'data')
    child.kill('SIGKILL')
    await once(child, 'exit')
    expect((await stat(path)).isSocket()).toBe(true)
    await listen(() => textResponse(200, 'new'), { listen: { kind: 'unix', path } })
    expect((await ask({ url: 'http://any/', socketPath: path })).text).toBe('new\n')
  })

  it('do not replace a socket in use or a regular file', async () => {
    const folder = await temporaryFolder()
    const path = join(folder, 'a.sock')
    await listen(() => textResponse(200, 'first'), { listen: { kind: 'unix', path } })
    expect(await codeOf(listen(() => emptyResponse(204), { listen: { kind: 'unix', path } }))).toBe(
      'http/address-in-use',
    )
    expect((await ask({ url: 'http://any/', socketPath: path })).text).toBe('first\n')
    const file = join(folder, 'file')
    await writeFile(file, 'mine')
    expect(await codeOf(listen(() => emptyResponse(204), { listen: { kind: 'unix', path: file } }))).toBe(
      'http/address-in-use',
    )
  })

  it('name what is wrong when there is none', async () => {
    const path = join(await temporaryFolder(), 'none.sock')
    expect(await codeOf(ask({ url: 'http://any/', socketPath: path }))).toBe('http/no-such-socket')
  })
})

describe('an inherited socket', () => {
  it('is served by its number, and its peers are known as TCP or unix', async () => {
    const folder = await temporaryFolder()
    const entry = join(folder, 'child.ts')
    await writeFile(
      entry,
      `import { socketActivationSockets, serve, textResponse } from ${JSON.stringify(join(import.meta.dirname, '../src/index.ts'))}
       for (const listen of socketActivationSockets({ ...process.env, LISTEN_PID: String(process.pid) }, process.pid))
         await serve(({ peer }) => textResponse(200, listen.name + ' ' + peer.kind), { listen })`,
    )
    await build({
      entry: { child: entry },
      outDir: folder,
      format: 'esm',
      platform: 'node',
      config: false,
      silent: true,
      clean: false,
      outExtension: () => ({ js: '.mjs' }),
      noExternal: [/./],
      esbuildOptions: (options) => {
        options.conditions = ['@cluster/source']
      },
    })
    const opened = createServer()
    opened.listen(0, '127.0.0.1')
    await once(opened, 'listening')
    const url = `http://127.0.0.1:${portOf(opened)}/`
    const local = createServer().listen(join(folder, 'opened'))
    await once(local, 'listening')
    // Closing a server removes its socket file.
    const socketPath = join(folder, 'socket')
    await rename(join(folder, 'opened'), socketPath)
    const child = spawn(process.execPath, [join(folder, 'child.mjs')], {
      stdio: ['ignore', 'inherit', 'inherit', descriptorOf(opened), descriptorOf(local)],
      env: { ...process.env, LISTEN_FDS: '2', LISTEN_FDNAMES: 'api:local' },
    })
    toStop.push(() => child.kill('SIGKILL'))
    // From here on only the child accepts what arrives there.
    opened.close()
    local.close()
    expect((await ask({ url, timeToHeadersMs: 200_000 })).text).toBe('api tcp\n')
    expect((await ask({ url: 'http://localhost/', socketPath, timeToHeadersMs: 200_000 })).text).toBe('local unix\n')
  })
})

describe('closing', () => {
  it('lets a request at work finish within the grace', async () => {
    let begun = (): void => undefined
    const hasBegun = new Promise<void>((resolve) => {
      begun = resolve
    })
    let finish = (): void => undefined
    const mayFinish = new Promise<void>((resolve) => {
      finish = resolve
    })
    const listener = await listen(async () => {
      begun()
      await mayFinish
      return textResponse(200, 'done')
    })
    const answer = ask({ url: listener.url })
    await hasBegun
    const closed = listener.close(60_000)
    finish()
    expect((await answer).text).toBe('done\n')
    await closed
    expect(await codeOf(ask({ url: listener.url }))).toBe('http/connection-refused')
  })

  it('cuts off what does not finish', async () => {
    const listener = await listen(
      (request) =>
        new Promise((resolve) => request.signal.addEventListener('abort', () => resolve(emptyResponse(204)))),
    )
    const answer = codeOf(ask({ url: listener.url }))
    await listener.close(50)
    expect(['http/connection-reset', 'http/connection-refused']).toContain(await answer)
  })

  it('says when the address is taken', async () => {
    const { address } = await listen(() => emptyResponse(204))
    expect(await codeOf(listen(() => emptyResponse(204), { listen: address }))).toBe('http/address-in-use')
  })
})

describe('a server that misbehaves', () => {
  it.each<[string, (socket: Socket) => void, string]>([
    ['answers nothing', (socket) => socket.on('data', fallSilent), 'http/timeout'],
    ['cuts at once', (socket) => socket.on('data', () => socket.destroy()), 'http/connection-reset'],
    ['speaks something else', (socket) => socket.on('data', () => socket.end('220 smtp\r\n')), 'http/invalid-answer'],
    [
      'cuts in the middle',
      (socket) => socket.on('data', () => socket.end('HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\npart')),
      'http/connection-reset',
    ],
    [
      'cuts between chunks',
      (socket) =>
        socket.on('data', () => socket.end('HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\npart\r\n')),
      'http/connection-reset',
    ],
    [
      'falls silent in the middle',
      (socket) =>
        socket.on('data', () => socket.write('HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\npart', fallSilent)),
      'http/timeout',
    ],
  ])('%s', async (_, behave, code) => {
    stopTime()
    const url = await rawServer(behave)
    const error = await ask({ url, timeToHeadersMs: 100, idleTimeoutMs: 100 }).catch((thrown) => thrown)
    expect(error).toMatchObject({ code })
    expect(isRequestNotSentError(error)).toBe(false)
  })

  it('is asked again when it closed a kept connection, but only for reads', async () => {
    let answers = 0
    const url = await rawServer((socket) => {
      let requests = 0
      socket.on('data', () => {
        requests += 1
        // The second request on a connection meets a server that has just closed it.
        if (requests > 1) socket.destroy()
        else {
          answers += 1
          socket.write('HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok')
        }
      })
    })
    const one = client()
    const read = async (method: string) => readText((await one.fetch({ url, method })).body)
    expect(await read('GET')).toBe('ok')
    expect(await read('GET')).toBe('ok')
    expect(answers).toBe(2)
    expect(await codeOf(read('PUT'))).toBe('http/connection-reset')
  })
})

describe('errors of a client', () => {
  it('say that a request was not sent', async () => {
    const listener = await listen(() => emptyResponse(204))
    await listener.close(0)
    const error = await ask({ url: listener.url }).catch((thrown) => thrown)
    expect(error).toMatchObject({ code: 'http/connection-refused' })
    expect(isRequestNotSentError(error)).toBe(true)
  })

  it.each<[string, (socket: Socket) => void, string]>([
    ['falls silent', fallSilent, 'http/connect-timeout'],
    ['is cut', (socket) => socket.destroy(), 'http/unreachable'],
    ['is answered in another tongue', (socket) => socket.end('220 smtp\r\n'), 'http/tls'],
  ])('say that a request was not sent when the handshake of TLS %s', async (_, behave, code) => {
    stopTime()
    const url = await rawServer((socket) => socket.once('data', () => behave(socket)))
    const request = { url: url.replace('http:', 'https:'), method: 'PUT', timeToHeadersMs: 100 }
    const error = await ask(request).catch((thrown) => thrown)
    expect(error).toMatchObject({ code })
    expect(isRequestNotSentError(error)).toBe(true)
  })

  it.each(['not a url', 'ftp://a/', 'http://'])('name what is no URL: %s', async (url) => {
    expect(await codeOf(ask({ url }))).toBe('http/invalid-address')
  })

  it('end with the signal: before, while waiting for the head, and inside the body', async () => {
    const url = await rawServer((socket) =>
      socket.on('data', (data) => {
        if (String(data).startsWith('GET /body')) socket.write('HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\npart')
      }),
    )
    expect(await codeOf(ask({ url, signal: AbortSignal.abort() }))).toBe('http/aborted')
    const head = new AbortController()
    const waiting = codeOf(ask({ url, signal: head.signal }))
    head.abort()
    expect(await waiting).toBe('http/aborted')
    const inside = new AbortController()
    const response = await client().fetch({ url: `${url}/body`, signal: inside.signal })
    const reading = codeOf(readText(response.body))
    inside.abort()
    expect(await reading).toBe('http/aborted')
  })
})

describe('a client reports the addresses that its requests go to', () => {
  it.each([
    ['localhost', '127.0.0.1'],
    ['127.0.0.1', '127.0.0.1'],
  ])('to %s by its address', async (host, address) => {
    const { address: at } = await listen(() => emptyResponse(204))
    const asking = client()
    expect(asking.addresses()).toEqual([])
    const port = at.kind === 'tcp' ? at.port : 0
    await asking.fetch({ url: `http://${host}:${port}/` })
    expect(asking.addresses()).toContain(address)
  })

  it('also if the connection fails', async () => {
    const server = createServer()
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const port = portOf(server)
    await new Promise((resolve) => server.close(resolve))
    const asking = client()
    expect(await codeOf(asking.fetch({ url: `http://localhost:${port}/` }))).toBe('http/connection-refused')
    expect(asking.addresses()).toContain('127.0.0.1')
  })
})

it('answers a request that arrives before serve() has resolved', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'http-'))
  toStop.push(() => rm(folder, { recursive: true }))
  const path = join(folder, 'early.sock')
  const asking = client()
  // Threads that are busy keep the socket's mode, and with it the news that it listens, waiting.
  const busy = Array.from({ length: 8 }, () => promisify(pbkdf2)('x', 'x', 100_000, 64, 'sha512'))
  const opening = listen(() => emptyResponse(204), { listen: { kind: 'unix', path, mode: 0o600 } })
  const early = async (): Promise<number> => {
    for (;;) {
      const answer = await asking.fetch({ url: 'http://early/', socketPath: path }).catch(() => undefined)
      if (answer !== undefined) return answer.status
    }
  }
  expect(await early()).toBe(204)
  await Promise.all([opening, ...busy])
})

it('ends a streamed response whose client has stopped reading, but not one that is idle', async () => {
  const ended: string[] = []
  const events = new EventEmitter()
  async function* stream(path: string, signal: AbortSignal): AsyncGenerator<string> {
    try {
      while (path === '/busy') yield 'x'.repeat(65_536)
      yield 'first'
      await once(signal, 'abort')
    } finally {
      ended.push(path)
      events.emit('end')
    }
  }
  const { address } = await listen(({ path, signal }) => ({ status: 200, body: stream(path, signal) }), {
    limits: { stallTimeoutMs: 20 },
  })
  for (const path of ['/idle', '/busy']) {
    const socket = connect(address.kind === 'tcp' ? address.port : 0, '127.0.0.1').on('error', () => undefined)
    toStop.push(() => socket.destroy())
    socket.write(`GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`)
    await once(socket, 'readable')
  }
  if (ended.length === 0) await once(events, 'end')
  expect(ended).toEqual(['/busy'])
})

describe('a large body', () => {
  const content = randomBytes(12 * 2 ** 20)

  it('arrives whole in a request, and in a response that reuses its buffer', async () => {
    const { url } = await listen(
      async (request) => {
        const received = Buffer.from(await readBytes(request.body))
        async function* borrow(): AsyncGenerator<Uint8Array> {
          const buffer = Buffer.alloc(2 ** 20)
          for (let at = 0; at < received.length; at += buffer.length)
            yield buffer.subarray(0, received.copy(buffer, 0, at))
        }
        return { status: 200, body: { borrow, [Symbol.asyncIterator]: () => expect.unreachable() } }
      },
      { limits: { bodySizeBytesMax: content.length } },
    )
    await using client = createHttpClient()
    const { body } = await client.fetch({ url, method: 'PUT', body: content })
    expect(content.equals(await readBytes(body))).toBe(true)
  })

  it('is no longer borrowed when its client has stopped reading', async () => {
    const events = new EventEmitter()
    async function* borrow(): AsyncGenerator<Uint8Array> {
      try {
        for (;;) yield content.subarray(0, 8192)
      } finally {
        events.emit('end')
      }
    }
    const { url } = await listen(() => ({ status: 200, body: { borrow, [Symbol.asyncIterator]: borrow } }), {
      limits: { stallTimeoutMs: 20 },
    })
    await using client = createHttpClient()
    const [{ body }] = await Promise.all([client.fetch({ url }), once(events, 'end')])
    await expect(readBytes(body, { sizeBytesMax: 2 ** 30 })).rejects.toMatchObject({ code: 'http/connection-reset' })
  })

  it('causes a minor collection for every 2 MiB', async () => {
    const gc = vi.fn()
    vi.stubGlobal('gc', gc)
    toStop.push(() => vi.unstubAllGlobals())
    const { url } = await listen(async ({ body }) => ({ status: 200, body: await readBytes(body) }))
    await using client = createHttpClient()
    await readBytes((await client.fetch({ url, method: 'PUT', body: content.subarray(0, 2.2 * 2 ** 20) })).body)
    expect(gc.mock.calls.slice(0, 2)).toEqual([[{ type: 'minor' }], [{ type: 'minor' }]])
  })
})
