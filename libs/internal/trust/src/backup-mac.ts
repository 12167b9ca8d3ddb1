/**
 * Authenticates a backup. age only hides it: anyone can encrypt a file to the public half of the backup key. The MAC is
 * HMAC-SHA-256 of the compressed content, under a key that HKDF derives from the private half.
 */
import { createHmac, hkdfSync, timingSafeEqual } from 'node:crypto'

const createMac = (identity: string) =>
  createHmac('sha256', Buffer.from(hkdfSync('sha256', identity, '', 'cluster backup mac', 32)))

/** An empty gzip member with the MAC as its comment (RFC 1952 §2.3), so that `gunzip` still reads the whole file. */
const renderTrailer = (macHex: string): Buffer =>
  Buffer.concat([
    Buffer.from('1f8b08100000000000ff', 'hex'),
    Buffer.from(`${macHex}\0`),
    Buffer.from('03000000000000000000', 'hex'),
  ])

const trailerBytes = renderTrailer('0'.repeat(64)).length

/** Passes the chunks on, followed by their MAC. */
export async function* appendMac(compressed: AsyncIterable<Uint8Array>, identity: string): AsyncGenerator<Uint8Array> {
  const mac = createMac(identity)
  for await (const chunk of compressed) {
    mac.update(chunk)
    yield chunk
  }
  yield renderTrailer(mac.digest('hex'))
}

/** Takes a content in chunks. `isValid` then tells whether it ends with the MAC of all its other bytes. */
export function createMacVerifier(identity: string): {
  readonly update: (chunk: Uint8Array) => void
  readonly isValid: () => boolean
} {
  const mac = createMac(identity)
  let tail = Buffer.alloc(0)
  return {
    update(chunk) {
      const bytes = Buffer.concat([tail, chunk])
      mac.update(bytes.subarray(0, -trailerBytes))
      tail = bytes.subarray(-trailerBytes)
    },
    isValid: () => tail.length === trailerBytes && timingSafeEqual(tail, renderTrailer(mac.digest('hex'))),
  }
}
