/**
 * Byte strings: JavaScript strings with one character for each byte (0 to 255). The store keeps keys and values this
 * way, because it is lossless, string comparison is byte comparison, and V8 uses one byte for each character. Node's
 * `latin1` encoding reads and writes them.
 */
import { portableLatin1Codec } from './latin1.ts'

/**
 * A string whose characters are bytes. `byteStringOf` converts Unicode text to it. The compiler rejects a `Text` in its
 * place; a plain `string` passes for either.
 */
export type ByteString = string & { readonly '~characters'?: 'bytes' }

/** A Unicode string. Use this type where it could be confused with a `ByteString`. */
export type Text = string & { readonly '~characters'?: 'text' }

/** The UTF-8 bytes of a text, as a byte string. */
export function byteStringOf(text: Text): ByteString {
  // ASCII is the same in both forms.
  const plain: string = text
  if (isAscii(plain)) return plain
  const bytes = new TextEncoder().encode(text)
  return portableLatin1Codec.latin1Slice(bytes, 0, bytes.length)
}

/** Whether decoded text was surely valid UTF-8. Decoding replaces every invalid byte with U+FFFD, so different inputs match. */
export const isIntactUtf8 = (text: string): boolean => text.isWellFormed() && !text.includes('\uFFFD')

/** Decodes a byte string as UTF-8. Invalid sequences become U+FFFD. */
export function decodeUtf8ByteString(byteString: ByteString): Text {
  const plain: string = byteString
  if (isAscii(plain)) return plain
  const bytes = new Uint8Array(plain.length)
  portableLatin1Codec.latin1Write(bytes, plain, 0)
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytes)
}

/**
 * The length (2 to 4) of the multi-byte UTF-8 sequence at an offset. 0 if there is none, or if it is overlong, a
 * surrogate or above U+10FFFF.
 */
export function utf8SequenceLength(bytes: ByteString, at: number): number {
  const first = bytes.charCodeAt(at)
  if (first < 0xc2 || first > 0xf4) return 0
  const length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4
  if (at + length > bytes.length) return 0
  const second = bytes.charCodeAt(at + 1)
  const low = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80
  const high = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf
  if (second < low || second > high) return 0
  for (let i = at + 2; i < at + length; i++) {
    const next = bytes.charCodeAt(i)
    if (next < 0x80 || next > 0xbf) return 0
  }
  return length
}

const isAscii = (text: string): boolean => /^[\x00-\x7f]*$/.test(text)
