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
