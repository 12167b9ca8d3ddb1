import { expect, it } from 'vitest'
import { createHttpClient } from './fetch.ts'
import { decodedBody, withGzip } from './gzip.ts'
import { getHeader, type HttpBody, type HttpRequest, readText } from './handler.ts'
import { serve } from './serve-node.ts'

async function get(type: string, body: HttpBody, accepted: string) {
  const handler = withGzip(() => ({ status: 200, headers: [['Content-Type', type]], body }))
  const listener = await serve(handler, { listen: { kind: 'tcp', host: '127.0.0.1', port: 0 } })
  const client = createHttpClient()
  const response = await client.fetch({ url: listener.url, headers: [['Accept-Encoding', accepted]] })
  return {
    encoding: getHeader(response.headers, 'Content-Encoding'),
    body: decodedBody(response),
    async [Symbol.asyncDispose]() {
      await client[Symbol.asyncDispose]()
      await listener.close(0)
    },
  }
}

const large = JSON.stringify(Array.from({ length: 2000 }, (_, index) => `web@${index}.service`))

it.each([
  ['large JSON', 'application/json', large, 'br, gzip;q=0.5', 'gzip'],
  ['small JSON', 'application/json', '{}', 'gzip', undefined],
  ['another type', 'text/plain', large, 'gzip', undefined],
  ['a client that refuses gzip', 'application/json', large, 'gzip;q=0, br', undefined],
  ['a client that does not name gzip', 'application/json', large, 'identity', undefined],
])('%s arrives unchanged, in the right coding', async (_, type, body, accepted, encoding) => {
  await using response = await get(type, body, accepted)
  expect([response.encoding, await readText(response.body)]).toEqual([encoding, body])
})

it('compresses only a few bodies at once, and sends the others as they are', async () => {
  const handler = withGzip(() => ({ status: 200, headers: [['Content-Type', 'application/json']], body: large }))
  const request = { method: 'GET', headers: [['Accept-Encoding', 'gzip']] } as unknown as HttpRequest
  const responses = await Promise.all(Array.from({ length: 100 }, () => handler(request)))
  expect(responses.filter(({ body }) => body !== large)).toHaveLength(8)
  expect((await handler(request)).body).not.toBe(large)
})

it('delivers each chunk of a stream completely before the next one exists', async () => {
  const chunks = ['event: a\n\n', Array.from({ length: 40_000 }, (_, index) => index * 7919).join(), 'event: c\n\n']
  let received = ''
  let onReceived = (): void => undefined
  async function* source(): AsyncGenerator<string> {
    for (const chunk of chunks) {
      const arrived = new Promise<void>((resolve) => {
        onReceived = () => received.endsWith(chunk) && resolve()
      })
      yield chunk
      await arrived
    }
  }
  await using response = await get('text/event-stream', source(), 'gzip')
  for await (const bytes of response.body) {
    received += Buffer.from(bytes).toString()
    onReceived()
  }
  expect([response.encoding, received]).toEqual(['gzip', chunks.join('')])
})

it('refuses a body that claims to be gzip and is not', async () => {
  async function* body(): AsyncGenerator<Uint8Array> {
    yield Buffer.from('plain text')
  }
  const decoded = decodedBody({ headers: [['Content-Encoding', 'gzip']], body: body() })
  await expect(readText(decoded)).rejects.toMatchObject({ code: 'http/invalid-answer' })
})
