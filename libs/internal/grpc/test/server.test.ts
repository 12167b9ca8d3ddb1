import { once } from 'node:events'
import { constants, type IncomingHttpHeaders } from 'node:http2'
import { connect as connectTcp } from 'node:net'
import { describe, expect, it, vi } from 'vitest'
import { encodeFrame } from '../src/frame.ts'
import { createLocalChannel, method } from '../src/index.ts'
import { chat, createHandlers, echo, flood, note, request, start } from './notes-server.ts'

const startLocal = async () => {
  const { seen, findHandler } = createHandlers()
  return { seen, channel: createLocalChannel(findHandler) }
}

describe.each([
  ['over HTTP/2', () => start()],
  ['within the process', startLocal],
])('a call %s', (_, open) => {
  it('carries metadata and large messages', async () => {
    const { channel } = await open()
    const sent = { size: 3_000_000, blob: Buffer.alloc(2_000_000) }
    const { text, size, blob } = await channel.call(echo, sent, { metadata: { token: 'abc' } })
    expect([text, size, blob.length]).toEqual(['abc', 2_000_000, 3_000_000])
  })

  it("fails with its handler's status, or as unimplemented", async () => {
    const { channel } = await open()
    await expect(channel.call(echo, { text: 'refuse' })).rejects.toMatchObject({
      code: 'grpc/not-found',
      details: '100% gone: ü',
    })
    await expect(channel.call(method('/no/Such', note, note), {})).rejects.toMatchObject({ code: 'grpc/unimplemented' })
  })

  it('tells its handler of a cancellation', async () => {
    const { channel, seen } = await open()
    const controller = new AbortController()
    const call = channel.call(echo, { text: 'wait' }, { signal: controller.signal })
    await vi.waitUntil(() => seen.waiting === 1, { interval: 2 })
    controller.abort()
    await expect(call).rejects.toMatchObject({ code: 'grpc/cancelled' })
    await expect.poll(() => seen.aborted, { interval: 2 }).toEqual(['grpc/cancelled'])
  })

  it.each([
    ['', undefined],
    ['refuse', 'grpc/aborted'],
  ])('streams in both directions, and has its status after the messages (%s)', async (last, code) => {
    const stream = await (await open()).channel.open(chat)
    for (const text of ['a', 'b']) stream.send({ text })
    if (last === '') stream.end()
    else stream.send({ text: last })
    const texts: string[] = []
    const read = async () => {
      for await (const { text } of stream) texts.push(text)
    }
    expect([await read().catch((error) => error.code), texts]).toEqual([code, ['a', 'b']])
  })
})

describe('the server', () => {
  it('shares its port with HTTP/1.1, also if the preface arrives byte by byte', async () => {
    const { listener } = await start()
    expect(await (await fetch(listener.url)).text()).toBe('one')
    const socket = connectTcp(Number(new URL(listener.url).port), '127.0.0.1').setNoDelay()
    for (const byte of 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n') {
      socket.write(byte)
      await new Promise(setImmediate)
    }
    const [settings] = await once(socket, 'data')
    socket.destroy()
    expect(settings[3]).toBe(4)
  })

  it.each([
    ['an oversized message', {}, '0000000401', '8'],
    ['a compressed message', {}, '0100000000', '13'],
    ['a message that is cut off', {}, '000000000501', '13'],
    ['no message', {}, '', '13'],
    ['bytes that are not the message', {}, '0000000001ff', '13'],
    ['an unknown encoding', { 'grpc-encoding': 'gzip' }, '0000000000', '12'],
    ['a malformed deadline', { 'grpc-timeout': '1x' }, '0000000000', '13'],
    [
      'a deadline that passes',
      { 'grpc-timeout': '1m' },
      encodeFrame(note.encode({ text: 'wait' })).toString('hex'),
      '4',
    ],
  ])('answers %s with a status in one header block', async (_, headers, hex, status) => {
    const stream = request((await start({ messageSizeBytesMax: 1024 })).openSession(), echo.path, headers)
    stream.end(Buffer.from(hex, 'hex'))
    const [response, flags] = (await once(stream, 'response')) as [IncomingHttpHeaders, number]
    expect([response['grpc-status'], flags & constants.NGHTTP2_FLAG_END_STREAM]).toEqual([status, 1])
  })

  it('does not disclose an unexpected error', async () => {
    const { channel } = await start()
    await expect(channel.call(echo, { text: 'bug' })).rejects.toMatchObject({
      code: 'grpc/internal',
      details: 'internal error',
    })
  })

  it('answers every ping', async () => {
    const session = (await start()).openSession()
    await once(session, 'connect')
    for (let count = 0; count < 50; count += 1) expect(await new Promise((resolve) => session.ping(resolve))).toBeNull()
  })

  it('serves the other calls of a connection while 12 MB wait for a slow reader', async () => {
    const session = (await start()).openSession()
    session.on('connect', () => session.setLocalWindowSize(2 ** 24))
    const slow = request(session, echo.path).end(encodeFrame(note.encode({ size: 12_000_000 })))
    await once(slow, 'response')
    const other = request(session, echo.path).end(encodeFrame(note.encode({})))
    expect((await once(other.resume(), 'trailers'))[0]['grpc-status']).toBe('0')
  })

  it('stops sending to a reader that never reads, and resets its call in the end', async () => {
    const { seen, openSession } = await start({}, { limits: { stallTimeoutMs: 30 } })
    request(openSession(), flood.path)
    await expect.poll(() => seen.aborted, { interval: 5 }).toEqual(['grpc/cancelled'])
    expect(seen.flooded).toBeLessThan(5)
  })

  it('refuses calls above its limit, so that they can be retried', async () => {
    const { channel } = await start({ callsMax: 1 })
    await channel.open(chat)
    await expect(channel.call(echo, {})).rejects.toMatchObject({ code: 'grpc/unavailable', mayHaveArrived: false })
  })

  it("counts its connections against the listener's limit", async () => {
    const { channel, listener } = await start({}, { limits: { connectionsMax: 1 } })
    await channel.open(chat)
    await channel.call(echo, {})
    expect((await fetch(listener.url)).status).toBe(503)
  })

  it('sends GOAWAY at shutdown, and lets open calls finish', async () => {
    const { listener, openSession } = await start()
    const session = openSession()
    const stream = request(session, chat.path)
    stream.write(encodeFrame(note.encode({})))
    await once(stream, 'data')
    const closed = listener.close(60_000)
    await once(session, 'goaway')
    expect((await once(stream.end(), 'trailers'))[0]['grpc-status']).toBe('0')
    await closed
  })
})
