import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, it, onTestFinished, vi } from 'vitest'
import { createHttpClient, HttpError, readText, serve, textResponse } from './index.ts'

it('a client whose event loop stalled reads the pending response instead of timing out', async () => {
  const socketPath = `${tmpdir()}/${randomUUID()}.sock`
  const server = createServer().listen(socketPath)
  await once(server, 'listening')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => {
    vi.useRealTimers()
    server.close()
  })
  await using client = createHttpClient()
  const asked = client.fetch({ url: 'http://a/', socketPath })
  const socket = await new Promise<Socket>((resolve) => server.once('connection', resolve))
  await once(socket, 'data')
  const sendDuringStandstill = async (text: string): Promise<void> => {
    await nextTurn()
    socket.write(text)
    vi.advanceTimersByTime(60_000)
  }

  await sendDuringStandstill('HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n')
  const text = readText((await asked).body)
  await sendDuringStandstill('late')
  expect(await text).toBe('late')
})

it('onNewConnection runs before a new connection is used, and its rejection leaves the request unsent', async () => {
  const paths: string[] = []
  await using server = await serve(({ path }) => textResponse(200, String(paths.push(path))), {
    listen: { kind: 'tcp', host: '127.0.0.1', port: 0 },
  })
  await using client = createHttpClient()
  const get = async (path: string, onNewConnection: () => Promise<void>) =>
    await readText((await client.fetch({ url: `${server.url}${path}`, onNewConnection })).body)
  const refuse = () => Promise.reject(new HttpError('http/unreachable', 'not used'))
  await expect(get('/refused', refuse)).rejects.toThrow('not used')
  await get('/new', () => nextTurn())
  await nextTurn()
  await get('/reused', refuse)
  expect(paths).toEqual(['/new', '/reused'])
})
