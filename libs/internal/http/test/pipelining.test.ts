import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, it } from 'vitest'
import { serve } from '../src/serve-node.ts'

it('too many pipelined requests close the connection, and every handler learns of it', async () => {
  const aborts: Promise<unknown>[] = []
  await using listener = await serve(
    ({ signal }) => {
      aborts.push(once(signal, 'abort'))
      return new Promise(() => undefined)
    },
    { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } },
  )
  const socket = connect(Number(new URL(listener.url).port), '127.0.0.1').on('error', () => undefined)
  socket.resume().write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(200))
  await new Promise((resolve) => socket.on('close', resolve))
  expect(await Promise.all(aborts)).toHaveLength(128)
})

it('all connections together may pipeline 512 requests, and other clients are still answered', async () => {
  let waiting = 0
  await using listener = await serve(
    ({ path }) => {
      if (path === '/quick') return { status: 204 }
      waiting += 1
      return new Promise(() => undefined)
    },
    { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } },
  )
  const send = (path: string, count: number) => {
    const socket = connect(Number(new URL(listener.url).port), '127.0.0.1').on('error', () => undefined)
    socket.resume().write(`GET ${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`.repeat(count))
    return socket
  }
  const sockets = Array.from({ length: 8 }, () => send('/', 65))
  await expect.poll(() => waiting).toBe(8 * 65)
  await once(send('/', 2), 'close')
  expect(waiting).toBe(8 * 65 + 1)
  const other = send('/quick', 1)
  expect(String(await once(other, 'data'))).toContain('204')
  for (const socket of [...sockets, other]) socket.destroy()
})
