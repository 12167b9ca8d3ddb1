/** Buffers a request body up to a size limit, and decodes chunked encoding. */
import { badRequest, type ErrorResponse, parseHeaderLines } from './parse-head.ts'

/** A chunk size with extensions (`;name`, `;name=value` or `;name="value"`). RFC 9112's "bad whitespace" is refused. */
const chunkLine =
  /^([0-9a-f]{1,12})((?:;[\w!#$%&'*+.^`|~-]+(?:=(?:[\w!#$%&'*+.^`|~-]+|"(?:[\t !#-[\]-~\x80-\xff]|\\[\t -~\x80-\xff])*"))?)*)$/i

/** A shared empty buffer, for requests without a body. */
export const emptyBody: Uint8Array = new Uint8Array(0)

/** The maximum length of a chunk-size line, including extensions. */
const chunkLineBytesMax = 4096
/** The limit for all chunk extensions of a body together, and separately for its trailers. */
const chunkExtrasBytesMax = 16 * 1024

/**
 * A body buffer that doubles as data arrives. It ignores Content-Length, so a client cannot make the server allocate
 * much more than it has sent.
 */
export class GrowableBodyBuffer {
  readonly #sizeBytesMax: number
  #bytes = emptyBody
  #sizeBytes = 0
  #isCut = false

  constructor(sizeBytesMax: number) {
    this.#sizeBytesMax = sizeBytesMax
  }

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** The allocated size of the buffer. */
  get heldBytes(): number {
    return this.#bytes.length
  }

  /** The body exceeded the limit, and the excess was dropped. */
  get isCut(): boolean {
    return this.#isCut
  }

  append(source: Uint8Array, from: number, to: number): void {
    const taken = Math.min(to - from, this.#sizeBytesMax - this.#sizeBytes)
    if (taken < to - from) this.#isCut = true
    const wanted = this.#sizeBytes + taken
    if (wanted > this.#bytes.length) {
      const grown = new Uint8Array(Math.min(Math.max(wanted, this.#bytes.length * 2), this.#sizeBytesMax))
      grown.set(this.#bytes.subarray(0, this.#sizeBytes))
      this.#bytes = grown
    }
    this.#bytes.set(source.subarray(from, from + taken), this.#sizeBytes)
    this.#sizeBytes = wanted
  }

  /** The bytes received so far, as a view and not a copy. */
  whole(): Uint8Array {
    return this.#bytes.subarray(0, this.#sizeBytes)
  }
}

/** The result of decoding input. With `more`, the caller must pass the bytes after `readTo` again, with new input. */
export type ChunkedDecodeResult =
  | { readonly kind: 'more'; readonly readTo: number }
  | { readonly kind: 'done'; readonly readTo: number }
  | ErrorResponse

/**
 * Decodes chunked transfer encoding strictly: lines must end in CRLF, sizes are plain hexadecimal digits, and lines,
 * extensions and trailers have size limits.
 *
 * @see RFC 9112 §7.1
 */
export class ChunkedReader {
  #awaits: 'size' | 'data' | 'data-end' | 'trailers' = 'size'
  #leftBytes = 0
  #extrasBytes = 0
  #trailers = ''

  read(input: Buffer, from: number, to: number, body: GrowableBodyBuffer): ChunkedDecodeResult {
    let at = from
    for (;;) {
      switch (this.#awaits) {
        case 'size': {
          const line = lineAt(input, at, to)
          if (typeof line !== 'string') return line ?? { kind: 'more', readTo: at }
          const [, digits, extension = ''] = chunkLine.exec(line) ?? []
          if (digits === undefined) return badRequest
          this.#extrasBytes += extension.length
          if (this.#extrasBytes > chunkExtrasBytesMax) return badRequest
          at += line.length + 2
          this.#leftBytes = Number.parseInt(digits, 16)
          this.#awaits = this.#leftBytes === 0 ? 'trailers' : 'data'
          break
        }
        case 'data': {
          const taken = Math.min(this.#leftBytes, to - at)
          if (taken === 0) return { kind: 'more', readTo: at }
          body.append(input, at, at + taken)
          at += taken
          // The body is over the limit, so the remaining input is never parsed.
          if (body.isCut) return { kind: 'more', readTo: at }
          this.#leftBytes -= taken
          if (this.#leftBytes === 0) this.#awaits = 'data-end'
          break
        }
        case 'data-end':
          if (at < to && input[at] !== 0x0d) return badRequest
          if (to - at < 2) return { kind: 'more', readTo: at }
          if (input[at + 1] !== 0x0a) return badRequest
          at += 2
          this.#awaits = 'size'
          break
        case 'trailers': {
          const line = lineAt(input, at, to)
          if (typeof line !== 'string') return line ?? { kind: 'more', readTo: at }
          at += line.length + 2
          this.#trailers += `${line}\r\n`
          if (this.#trailers.length > chunkExtrasBytesMax) return badRequest
          if (line !== '') break
          // Trailers are not used, but they are validated: a line that is not a header could be a smuggled request.
          const read = parseHeaderLines(this.#trailers)
          return read.kind === 'block' ? { kind: 'done', readTo: at } : badRequest
        }
        default:
          return this.#awaits satisfies never
      }
    }
  }
}

/** The next line without its CRLF, or undefined if it is incomplete. */
function lineAt(input: Buffer, from: number, to: number): string | ErrorResponse | undefined {
  const feed = input.indexOf(0x0a, from)
  if (feed === -1 || feed >= to) return to - from > chunkLineBytesMax ? badRequest : undefined
  if (feed - from > chunkLineBytesMax || feed === from || input[feed - 1] !== 0x0d) return badRequest
  return input.toString('latin1', from, feed - 1)
}
