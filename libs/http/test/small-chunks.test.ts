/** A body costs time and memory for each of its chunks, however small they are. */
import { connect } from 'node:net'
import { expect, it } from 'vitest'
import { type Handler, readBytes, readText } from '../src/handler.ts'
import { serve } from '../src/serve-node.ts'

const post = (chunks: number, connection = 'close'): string =>
  `POST / HTTP/1.1\r\nHost: localhost\r\nConnection: ${connection}\r\nTransfer-Encoding: chunked\r\n\r\n` +
  `${'1\r\na\r\n'.repeat(chunks)}0\r\n\r\n`

const reading: Handler = async ({ body }) => ({ status: 200, body: `${(await readBytes(body)).length} bytes.` })
const refusing: Handler = () => ({ status: 403, body: 'refused.' })

/** Sends each text when the one before has its answer. Returns the bodies that arrive until the connection closes. */
async function exchange(handler: Handler, ...texts: string[]): Promise<string[]> {
  await using listener = await serve(handler, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  const socket = connect(Number(new URL(listener.url).port), '127.0.0.1').on('error', () => undefined)
  let received = ''
  socket.on('data', (bytes) => {
    received += bytes
    if (received.endsWith('.') && texts.length > 0) socket.write(texts.shift() ?? '')
  })
  socket.write(texts.shift() ?? '')
  await new Promise((resolve) => socket.on('close', resolve))
  return received.match(/\d+ bytes|refused/g) ?? []
}

it.each([
  ['a body that is read', reading, post(20_000)],
  ['a body that is discarded', refusing, post(20_000)],
  ['pipelined bodies', reading, post(1000, 'keep-alive').repeat(19) + post(1000)],
])('a flood of tiny chunks closes the connection: %s', async (_, handler, text) => {
  const answers = await exchange(handler, text)
  expect(answers.length).toBeLessThan(text.split('POST').length - 1)
})

it('tiny chunks that arrive over time are accepted', async () => {
  const texts = [post(1000, 'keep-alive'), post(1000, 'keep-alive'), post(1000, 'keep-alive'), post(1000)]
  expect(await exchange(reading, ...texts)).toEqual(texts.map(() => '1000 bytes'))
})

it('a body that is being read keeps its bytes, and none of its chunks', async () => {
  async function* reusingOneChunk() {
    const chunk = new Uint8Array(1)
    for (const byte of Buffer.from('hello')) yield chunk.fill(byte)
  }
  expect(await readText(reusingOneChunk())).toBe('hello')
})
