/** The server under clients that flood it, hold its memory, or lose their certificate. */
import { once } from 'node:events'
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { constants } from 'node:http2'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls } from 'node:tls'
import { readReloadableTlsFiles } from '@cluster/http'
import { createAuthority, createKey, createRevocationList, issueCertificate, renderKey } from '@cluster/pki'
import { expect, it, onTestFinished, vi } from 'vitest'
import { encodeFrame, encodeFrameHead } from '../src/frame.ts'
import { createGrpcClient, unaryHandler } from '../src/index.ts'
import { chat, echo, note, request, start } from './notes-server.ts'
import { frame, headerBlock, preface } from './raw-frames.ts'

/** Sends many calls on a raw connection in one write. `after` gives the frame that follows each call's headers. */
function burst(url: string, calls: number, after: (id: number) => Buffer) {
  const later = Buffer.of(0x83, 0x86, 0xc0, 0xbf, 0xbe)
  const frames = Array.from({ length: calls }, (_, at) => [
    frame(1, 4, 2 * at + 1, at === 0 ? headerBlock(echo.path) : later),
    after(2 * at + 1),
  ])
  const socket = connect(Number(new URL(url).port), '127.0.0.1').on('error', () => undefined)
  onTestFinished(() => void socket.destroy())
  socket.resume().write(Buffer.concat([preface, ...frames.flat()]))
  return socket
}

it('handles bursts of calls from many connections a part in each turn of the event loop', async () => {
  let [all, inTurn, inTurnMax] = [0, 0, 0]
  const counting = unaryHandler(echo, () => {
    if (inTurn === 0) setImmediate(() => (inTurn = 0))
    all += 1
    inTurn += 1
    inTurnMax = Math.max(inTurnMax, inTurn)
    return {}
  })
  const { listener } = await start({ findHandler: () => counting })
  for (let count = 0; count < 3; count += 1) burst(listener.url, 4000, (id) => frame(0, 1, id, encodeFrameHead(0)))
  await vi.waitUntil(() => all === 12_000, { timeout: 30_000 })
  // The budget of a turn, and two reads of 64 KiB with 28 bytes for each call.
  expect(inTurnMax).toBeLessThanOrEqual(512 + 2 * Math.ceil(65_536 / 28))
})

it('closes a connection that floods it with resets, and serves others', async () => {
  const { listener, channel } = await start()
  const socket = burst(listener.url, 20_000, (id) => frame(3, 0, id, Buffer.of(0, 0, 0, constants.NGHTTP2_CANCEL)))
  const closed = new Promise((resolve) => socket.on('close', resolve))
  expect(await channel.call(echo, { text: 'served' })).toMatchObject({ text: 'served' })
  await closed
})

it('keeps the open streams of a connection that cancels thousands of calls', async () => {
  const session = (await start()).openSession()
  const watch = request(session, chat.path)
  const goaway = once(session, 'goaway')
  const calls = Array.from({ length: 1500 }, () => request(session, echo.path))
  // A call whose headers are still queued is cancelled without a reset. A ping can overtake them; another call cannot.
  await once(request(session, echo.path).end(encodeFrame(note.encode({}))), 'response')
  for (const call of calls) call.destroy(new Error('cancelled'))
  expect((await goaway)[0]).toBe(constants.NGHTTP2_NO_ERROR)
  watch.write(encodeFrame(note.encode({ text: 'still here' })))
  expect(String((await once(watch, 'data'))[0])).toContain('still here')
})

it.each([
  ['unread responses', encodeFrame(note.encode({ size: 40_000_000 })), 7],
  ['incomplete requests', Buffer.concat([encodeFrameHead(4_000_000), Buffer.alloc(3_900_000)]), 17],
])('resets the oldest call when %s exceed the memory budget', async (_, sent, count) => {
  const { openSession, channel } = await start()
  const oldest = request(openSession(), echo.path)
  const closed = new Promise((resolve) => oldest.on('error', resolve))
  await new Promise((resolve) => oldest.write(sent, resolve))
  for (let at = 1; at < count; at += 1) request(openSession(), echo.path).write(sent)
  await closed
  expect(oldest.rstCode).toBe(constants.NGHTTP2_INTERNAL_ERROR)
  expect(await channel.call(echo, { text: 'served' })).toMatchObject({ text: 'served' })
})

it('gives handlers the certificate, ends the streams of a revoked client, and prefers HTTP/1.1', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'cluster-grpc-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const authority = await createAuthority({ subject: 'root' })
  const ca = authority.certificate.pem
  const issue = async (profile: 'server' | 'client', subject: string) => {
    const key = await createKey()
    const certificate = await issueCertificate(authority, {
      profile,
      subject,
      key,
      names: profile === 'server' ? ['127.0.0.1'] : [],
    })
    return { serial: certificate.serial, tls: { cert: certificate.pem, key: renderKey(key), ca } }
  }
  const crlFile = join(folder, 'ca.crl')
  writeFileSync(crlFile, (await createRevocationList(authority)).pem)
  const { cert, key } = (await issue('server', 'server')).tls
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder, name), text)
    return join(folder, name)
  }
  const files = {
    certFile: write('server.crt', cert),
    keyFile: write('server.key', key),
    caFile: write('ca.crt', ca),
    crlFile,
  }
  const { listener } = await start({}, { tls: await readReloadableTlsFiles(files) })
  const [ann, bob] = [await issue('client', 'ann'), await issue('client', 'bob')]
  await using annClient = createGrpcClient({ url: listener.url, tls: ann.tls })
  await using bobClient = createGrpcClient({ url: listener.url, tls: bob.tls })
  await using stranger = createGrpcClient({ url: listener.url, tls: { ca } })
  await expect(stranger.call(echo, {})).rejects.toMatchObject({ code: 'grpc/unavailable' })

  const stream = await annClient.open(chat)
  expect(await annClient.call(echo, { text: 'who', size: 3_000_000 })).toMatchObject({ text: 'ann' })
  writeFileSync(`${crlFile}.new`, (await createRevocationList(authority, { revoked: [[ann.serial, {}]] })).pem)
  renameSync(`${crlFile}.new`, crlFile)
  await expect(stream[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'grpc/unavailable' })
  expect(await bobClient.call(echo, { text: 'who' })).toMatchObject({ text: 'bob' })

  const both = connectTls({
    host: '127.0.0.1',
    port: Number(new URL(listener.url).port),
    ...bob.tls,
    ALPNProtocols: ['h2', 'http/1.1'],
  })
  await once(both, 'secureConnect')
  expect(both.alpnProtocol).toBe('http/1.1')
  both.destroy()
})

it('does not take thousands of calls of our own client for a flood of resets', async () => {
  const { channel } = await start()
  for (let round = 0; round < 40; round += 1)
    await Promise.all(
      Array.from({ length: 64 }, (_, at) =>
        channel
          .call(echo, { text: at % 2 ? 'refuse' : '' })
          .catch((error) => expect(error.code).toBe('grpc/not-found')),
      ),
    )
})
