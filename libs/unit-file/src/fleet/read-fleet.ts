/**
 * Parses a unit file exactly as fleet 1.0's vendored go-systemd does. Its read buffer is modelled too, because the line
 * length check depends on it. Rules: docs/rules/unit-files.md §2, docs/rules/fleet.md §2.3.
 *
 * Works on a byte string (byte-text.ts) with indexes, and allocates nothing per character or line.
 */
import { err, ok, type Result } from '@cluster/prelude'
import {
  byteStringOfBytes,
  byteStringOfText,
  decodeByteStringLossy,
  decodeBytes,
  isAscii,
  sequenceLength,
  textOfByteString,
} from '../syntax/byte-text.ts'
import type { UnitOption } from '../syntax/unit-option.ts'

/** A parse error. `message` is go-systemd's, byte for byte; `line` is the 1-based line at which parsing stopped. */
export type FleetParseError = { readonly kind: keyof typeof messages; readonly message: string; readonly line: number }

const messages = {
  'line-too-long': (bytesMax: string) => `line too long (max ${bytesMax} bytes)`,
  'section-not-closed': () => 'unable to find end of section',
  'garbage-after-section': (bytes: string) =>
    `found garbage after section name : [${Array.from(bytes, (byte) => byte.charCodeAt(0)).join(' ')}]`,
  'newline-in-option-name': () => 'unexpected newline encountered while parsing option name',
  'end-in-option-name': () => 'EOF',
}

/** Builds a parse error. @param detail the line length limit, or the trimmed bytes after a section header */
export const fleetParseError = (kind: FleetParseError['kind'], line: number, detail = ''): FleetParseError => ({
  kind,
  message: messages[kind](detail),
  line,
})

const bufferBytes = 4096
const fleetLineBytesMax = 2048

const lineFeed = 0x0a
const carriageReturn = 0x0d
const equalsSign = 0x3d

/**
 * Parses a unit file as fleet 1.0 does. Use `readOptions` unless you need that compatibility.
 *
 * Bytes that are not UTF-8 are kept in values and section names as U+DC80…U+DCFF (see {@link encodeText}), and replaced
 * by U+FFFD in option names, as fleet does.
 *
 * @see docs/rules/unit-files.md §2
 */
export function readAsFleet(text: string | Uint8Array): Result<readonly UnitOption[], FleetParseError> {
  const bytes = byteStringOf(text)
  return read(bytes, bytes.length >= fleetLineBytesMax)
}

function byteStringOf(text: string | Uint8Array): string {
  if (typeof text === 'string') return byteStringOfText(text)
  const decoded = decodeBytes(text)
  return decoded.length === text.length && isAscii(decoded) ? decoded : byteStringOfBytes(text)
}

/**
 * Parses in one pass. `position` is the next byte, and `filled` is the end of the data in go-systemd's buffer. `filled`
 * matters only for the line length limit.
 */
function read(bytes: string, limited: boolean): Result<readonly UnitOption[], FleetParseError> {
  const end = bytes.length
  const options: UnitOption[] = []
  let position = 0
  let filled = limited ? 0 : end
  let nextBreak = -1
  let section: string | undefined

  /** The line length check that go-systemd makes before every lexer step. */
  const tooLong = (): boolean => {
    if (filled - position < fleetLineBytesMax) return false
    if (nextBreak < position) nextBreak = lineBreakFrom(bytes, position)
    return nextBreak >= position + fleetLineBytesMax
  }
  /** Updates the modelled buffer for a read up to and including `last`. */
  const fillThrough = (last: number): void => {
    if (last < filled) return
    filled = Math.min(end, position + bufferBytes)
    while (filled <= last && filled < end) filled = Math.min(end, filled + bufferBytes)
  }
  /** Updates the modelled buffer for reading one rune: Go refills it only if the rune is incomplete. */
  const fillCharacter = (at: number): void => {
    if (at < filled && (bytes.charCodeAt(at) < 0x80 || isFullRune(bytes, at, filled))) return
    if (filled < end) filled = Math.min(end, at + bufferBytes)
  }
  /** Reads up to the line end and steps over it; the returned index is the end of the line's content. */
  const toLineEnd = (): number => {
    const found = bytes.indexOf('\n', position)
    fillThrough(found === -1 ? end : found)
    if (found !== -1) {
      position = found + 1
      return found
    }
    const contentEnd = end > position && bytes.charCodeAt(end - 1) === carriageReturn ? end - 1 : end
    position = end
    return contentEnd
  }
  const fail = (kind: FleetParseError['kind'], detail?: string) =>
    err(fleetParseError(kind, bytes.slice(0, position).split('\n').length, detail))
  const failTooLong = () => fail('line-too-long', String(fleetLineBytesMax))

  for (;;) {
    // At the start of a section, an option, or text to skip.
    if (limited && tooLong()) return failTooLong()
    if (position >= end) return ok(options)
    const code = bytes.charCodeAt(position)
    if (limited) fillCharacter(position)

    if (code === 0x5b) {
      position += 1
      if (limited && tooLong()) return failTooLong()
      const close = bytes.indexOf(']', position)
      if (close === -1) return fail('section-not-closed')
      fillThrough(close)
      const name = bytes.slice(position, close)
      position = close + 1
      if (limited && tooLong()) return failTooLong()
      const suffixStart = position
      const suffixEnd = toLineEnd()
      if (suffixEnd > suffixStart) {
        const garbage = trimSpace(bytes, suffixStart, suffixEnd)
        if (garbage !== '') {
          position = suffixStart
          return fail('garbage-after-section', garbage)
        }
      }
      section = textOfByteString(name)
      continue
    }

    if (code === 0x23 || code === 0x3b) {
      position += 1
      if (limited && tooLong()) return failTooLong()
      for (;;) {
        const start = position
        let contentEnd = toLineEnd()
        if (contentEnd > start && bytes.charCodeAt(contentEnd - 1) === 0x20) contentEnd -= 1
        if (contentEnd === start || bytes.charCodeAt(contentEnd - 1) !== 0x5c) break
      }
      continue
    }

    if (section === undefined) {
      position += code < 0x80 ? 1 : Math.max(1, sequenceLength(bytes, position))
      continue
    }
    if (code <= 0x20 ? isAsciiSpace(code) : code >= 0x80 && wideSpaceLength(bytes, position) > 0) {
      position += code < 0x80 ? 1 : wideSpaceLength(bytes, position)
      continue
    }

    // Read the option's name, up to `=`.
    if (limited && tooLong()) return failTooLong()
    const nameStart = position
    for (;;) {
      if (position >= end) return fail('end-in-option-name')
      const letter = bytes.charCodeAt(position)
      if (limited) fillCharacter(position)
      if (letter === lineFeed || letter === carriageReturn) return fail('newline-in-option-name')
      if (letter === equalsSign) break
      position += letter < 0x80 ? 1 : Math.max(1, sequenceLength(bytes, position))
    }
    const name = decodeByteStringLossy(trimSpace(bytes, nameStart, position))
    position += 1

    // Read the option's value, line by line.
    const valueStart = position
    let valueEnd = position
    let brokenOff = false
    for (;;) {
      if (limited && tooLong()) return failTooLong()
      const lineStart = position
      const lineEnd = toLineEnd()
      const withFeed = position > lineEnd && bytes.charCodeAt(position - 1) === lineFeed
      if (isBlank(bytes, lineStart, lineEnd)) {
        brokenOff = lineStart > valueStart
        break
      }
      valueEnd = lineEnd
      if (bytes.charCodeAt(lineEnd - 1) !== 0x5c || !withFeed) break
    }
    const value = trimSpace(bytes, valueStart, valueEnd)
    options.push({ section, name, value: textOfByteString(brokenOff ? `${value}\n` : value) })
  }
}

function lineBreakFrom(bytes: string, from: number): number {
  for (let index = from; index < bytes.length; index += 1) {
    const code = bytes.charCodeAt(index)
    if (code === lineFeed || code === carriageReturn) return index
  }
  return bytes.length
}

const isAsciiSpace = (code: number): boolean => code === 0x20 || (code >= 0x09 && code <= 0x0d)

const isBlank = (bytes: string, start: number, end: number): boolean => skipSpace(bytes, start, end) >= end

/** Go's `TrimSpace` on bytes: Unicode white space at both ends. */
function trimSpace(bytes: string, from: number, to: number): string {
  const start = skipSpace(bytes, from, to)
  let end = to
  for (let length = spaceLengthBefore(bytes, start, end); length > 0; length = spaceLengthBefore(bytes, start, end)) {
    end -= length
  }
  return bytes.slice(start, end)
}

/** The index of the first byte from `from` on that is not white space. */
function skipSpace(bytes: string, from: number, end: number): number {
  let index = from
  while (index < end) {
    const code = bytes.charCodeAt(index)
    const length = code < 0x80 ? (isAsciiSpace(code) ? 1 : 0) : wideSpaceLength(bytes, index)
    if (length === 0 || index + length > end) break
    index += length
  }
  return index
}

function spaceLengthBefore(bytes: string, start: number, end: number): number {
  if (start >= end) return 0
  const code = bytes.charCodeAt(end - 1)
  if (code < 0x80) return isAsciiSpace(code) ? 1 : 0
  if (end - 2 >= start && wideSpaceLength(bytes, end - 2) === 2) return 2
  if (end - 3 >= start && wideSpaceLength(bytes, end - 3) === 3) return 3
  return 0
}

/**
 * The byte length of the non-ASCII white space at `index`, or 0: U+0085, U+00A0, U+1680, U+2000–200A, U+2028,
 * U+2029, U+202F, U+205F, U+3000 (Go's `unicode.IsSpace`).
 */
const wideSpaceLength = (bytes: string, index: number): number =>
  wideSpace.exec(bytes.slice(index, index + 3))?.[0].length ?? 0

const wideSpace = /^(?:\xc2[\x85\xa0]|\xe1\x9a\x80|\xe2\x80[\x80-\x8a\xa8\xa9\xaf]|\xe2\x81\x9f|\xe3\x80\x80)/

/** Go's `utf8.FullRune` on the bytes between `at` and `filled`: an invalid sequence counts as full. */
function isFullRune(bytes: string, at: number, filled: number): boolean {
  const available = filled - at
  if (available <= 0) return false
  const first = bytes.charCodeAt(at)
  const needed = first < 0xc2 || first > 0xf4 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4
  if (available >= needed) return true
  if (available === 1) return false
  const second = bytes.charCodeAt(at + 1)
  const low = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80
  const high = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf
  if (second < low || second > high) return true
  return available > 2 && (bytes.charCodeAt(at + 2) < 0x80 || bytes.charCodeAt(at + 2) > 0xbf)
}
