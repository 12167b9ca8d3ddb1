/** Reads and writes byte strings in memory with the native functions of `Buffer`. */
import type { ByteString, Latin1Codec } from '@cluster/prelude'
import { portableLatin1Codec } from '@cluster/prelude'

/** For fewer bytes than this, a JavaScript loop is faster than a call to `Buffer`'s native code. */
const nativeFrom = 24

const viewOf = (bytes: Uint8Array): Buffer => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

export const bufferLatin1Codec: Latin1Codec = {
  latin1Slice: (bytes, start, end) =>
    end - start < nativeFrom
      ? portableLatin1Codec.latin1Slice(bytes, start, end)
      : viewOf(bytes).toString('latin1', start, end),
  latin1Write: (bytes, text, at) => {
    if (text.length < nativeFrom) portableLatin1Codec.latin1Write(bytes, text, at)
    else viewOf(bytes).write(text, at, 'latin1')
  },
}

/**
 * Copies a substring. V8 keeps the whole parent string alive while a slice of it is in use, and values stay in the
 * watch history for a long time.
 */
export const copySubstring = (part: ByteString): ByteString => Buffer.from(part, 'latin1').toString('latin1')
