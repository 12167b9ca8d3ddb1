/** gzip as a content coding (RFC 9110 §8.4.1.3). zlib works in Node's thread pool, and is loaded at its first use. */
import { pipeline, Readable } from 'node:stream'
import { HttpError } from './errors.ts'
import { acceptsGzip, getHeader, type Handler, type HttpHeaders } from './handler.ts'

/** A smaller body fits in a few packets anyway. */
const sizeMin = 4096
/** Each compression holds 256 KiB of state and a place in the thread pool. Further bodies are sent as they are. */
const wholeBodiesAtOnceMax = 8
let compressing = 0

/**
 * Compresses the answers to GET for clients that accept gzip: event streams, and JSON of some size. A stream is flushed
 * after each chunk, so no event waits for the next.
 */
export const withGzip =
  (handler: Handler): Handler =>
  async (request) => {
    const response = await handler(request)
    const { status, headers = [], body } = response
    if (request.method !== 'GET' || status !== 200 || body === undefined) return response
    const isWhole = typeof body === 'string' || body instanceof Uint8Array
    const isWorthwhile =
      /^(application\/json|text\/event-stream)\b/.test(getHeader(headers, 'Content-Type') ?? '') &&
      ['Content-Encoding', 'Content-Length'].every((name) => getHeader(headers, name) === undefined) &&
      (!isWhole || body.length >= sizeMin)
    if (!isWorthwhile || !acceptsGzip(request.headers)) return response
    if (isWhole && compressing >= wholeBodiesAtOnceMax) return response
    return {
      status,
      headers: [...headers, ['Content-Encoding', 'gzip'], ['Vary', 'Accept-Encoding']],
      body: isWhole ? await compressWhole(body) : compressStream(body),
    }
  }

async function compressWhole(body: string | Uint8Array): Promise<Uint8Array> {
  compressing++
  try {
    const { gzip } = await import('node:zlib')
    return await new Promise((resolve, reject) =>
      gzip(body, (error, bytes) => (error ? reject(error) : resolve(bytes))),
    )
  } finally {
    compressing--
  }
}

/** Takes a chunk only when the one before is consumed, so that the source notices a slow client. */
async function* compressStream(chunks: AsyncIterable<string | Uint8Array>): AsyncGenerator<Uint8Array> {
  const { createGzip, constants } = await import('node:zlib')
  const { finished } = await import('node:stream/promises')
  const gzip = createGzip({ flush: constants.Z_SYNC_FLUSH })
  const output: Uint8Array[] = []
  const ended = finished(gzip.on('data', (bytes: Uint8Array) => output.push(bytes)))
  // The stream ends with an error if the client leaves. Any other error also fails a write.
  ended.catch(() => undefined)
  try {
    for await (const chunk of chunks) {
      await new Promise((resolve, reject) => gzip.write(chunk, (error) => (error ? reject(error) : resolve(undefined))))
      // Takes what the stream has not emitted yet.
      while (gzip.read() !== null);
      yield Buffer.concat(output.splice(0))
    }
    gzip.end()
    await ended
    yield Buffer.concat(output)
  } finally {
    gzip.destroy()
  }
}

/**
 * The body of a response, decompressed as it arrives if it has `Content-Encoding: gzip`.
 *
 * @throws HttpError `http/invalid-answer` if it is not valid gzip, and the errors of the body
 */
export const decodedBody = (response: {
  readonly headers: HttpHeaders
  readonly body: AsyncIterable<Uint8Array>
}): AsyncIterable<Uint8Array> =>
  getHeader(response.headers, 'Content-Encoding') === 'gzip' ? decompress(response.body) : response.body

async function* decompress(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const { createGunzip } = await import('node:zlib')
  try {
    // An error of the pipeline also fails the iteration.
    yield* pipeline(Readable.from(body), createGunzip(), () => undefined)
  } catch (cause) {
    if (cause instanceof HttpError) throw cause
    throw new HttpError('http/invalid-answer', 'the body is not valid gzip', { cause })
  }
}
