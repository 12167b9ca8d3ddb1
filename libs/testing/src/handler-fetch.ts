/** `fetch` without a socket, so that the real client talks to the real API in one process. */
import type { Handler, HttpResponse } from '@cluster/http'

/** A `fetch` that passes each request to `handler` as a local caller, who has every right. */
export const fetchFromHandler =
  (handler: Handler): typeof fetch =>
  async (input, init = {}) => {
    const url = new URL(String(input))
    const signal = init.signal ?? new AbortController().signal
    signal.throwIfAborted()
    const sent = init.body
    const response = await handler({
      method: init.method ?? 'GET',
      target: `${url.pathname}${url.search}`,
      path: url.pathname,
      query: url.searchParams,
      headers: [...new Headers(init.headers)],
      body: (async function* () {
        if (typeof sent === 'string') yield encoder.encode(sent)
      })(),
      peer: { kind: 'unix' },
      signal,
    })
    const headers = (response.headers ?? []).map(([name, value]): [string, string] => [name, value])
    return new Response(bodyOf(response), { status: response.status, headers })
  }

const encoder = new TextEncoder()

function bodyOf({ body = '' }: HttpResponse): string | Uint8Array | ReadableStream<Uint8Array> | null {
  if (typeof body === 'string' || body instanceof Uint8Array) return body.length === 0 ? null : body
  const chunks = body[Symbol.asyncIterator]()
  return new ReadableStream({
    async pull(controller) {
      const { done, value } = await chunks.next()
      if (done) controller.close()
      else controller.enqueue(typeof value === 'string' ? encoder.encode(value) : value)
    },
    // Not awaited: a generator that waits for its next event returns only after that event.
    cancel: () => void chunks.return?.(),
  })
}
