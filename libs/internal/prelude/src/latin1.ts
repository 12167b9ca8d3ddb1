/**
 * Converts between byte strings and typed arrays. `TextDecoder('latin1')` cannot do this: it is windows-1252 and
 * changes 0x80 to 0x9f. Programs on Node can supply a faster codec that uses `Buffer`.
 */
/** Converts between `ByteString` and bytes. */
export type Latin1Codec = {
  /** Decodes the bytes from `start` up to, but not including, `end`. */
  readonly latin1Slice: (bytes: Uint8Array, start: number, end: number) => string
  /** Writes `text` at offset `at`. The caller guarantees that it fits. */
  readonly latin1Write: (bytes: Uint8Array, text: string, at: number) => void
}

/** Safely below every JavaScript engine's limit on the number of arguments. */
const charactersPerCall = 4096

/** A codec in plain JavaScript, which also runs in browsers. */
export const portableLatin1Codec: Latin1Codec = {
  latin1Slice: (bytes, start, end) => {
    let text = ''
    let at = start
    // Convert long input in large chunks: a string built from many small concatenations uses much more memory.
    for (; end - at > charactersPerCall; at += charactersPerCall) {
      text += Reflect.apply(String.fromCharCode, undefined, bytes.subarray(at, at + charactersPerCall))
    }
    // Eight bytes at a time is twice as fast as one call with spread arguments.
    for (; at + 8 <= end; at += 8) {
      text += String.fromCharCode(
        bytes[at] ?? 0,
        bytes[at + 1] ?? 0,
        bytes[at + 2] ?? 0,
        bytes[at + 3] ?? 0,
        bytes[at + 4] ?? 0,
        bytes[at + 5] ?? 0,
        bytes[at + 6] ?? 0,
        bytes[at + 7] ?? 0,
      )
    }
    for (; at < end; at++) text += String.fromCharCode(bytes[at] ?? 0)
    return text
  },
  latin1Write: (bytes, text, at) => {
    for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i)
  },
}
