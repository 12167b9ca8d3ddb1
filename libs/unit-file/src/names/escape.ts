/** Escapes text for use in a unit name and back, like `systemd-escape`. docs/rules/unit-files.md §5. */

import { err, ok, type Result } from '@cluster/prelude'
import { checkString } from '../arguments.ts'
import { UnitFileError } from '../errors.ts'
import { byteStringOfText, textOfByteString } from '../syntax/byte-text.ts'
import { isNormalizedPath, isPathLengthValid, simplifyPath } from './path-text.ts'

/** Why a text cannot be escaped or unescaped, with a human-readable `message`. */
export type EscapeError = {
  readonly kind: 'bad-escape' | 'not-normalized' | 'empty' | 'hashed'
  readonly message: string
}

/**
 * The text as part of a unit name: `/` becomes `-`; a leading dot and every byte but `A–Z a–z 0–9 : _ .` becomes
 * `\xhh`. `unescapeName` undoes it.
 */
export function escapeName(text: string): string {
  checkString('text', text)
  return escapeBytes(text, mustBeEscaped)
}

/**
 * The text that a part of a unit name stands for, like `systemd-escape --unescape`: `a-b\x20c` gives `a/b c`.
 * @throws UnitFileError `unit-file/bad-name` for a backslash that begins no `\xhh`
 */
export const unescapeName = (escaped: string): string => convert(tryUnescapeName, 'escaped', escaped)

/**
 * A path as a part of a unit name, like `systemd-escape --path`: `/srv/my data` gives `srv-my\x20data`, and the root `-`.
 * @throws UnitFileError `unit-file/bad-name` for a path with `..`
 */
export const escapePath = (path: string): string => convert(tryEscapePath, 'path', path)

/**
 * The absolute path that a part of a unit name stands for: `dev-sda` gives `/dev/sda`.
 * @throws UnitFileError `unit-file/bad-name` if the text is empty, has an invalid escape, or stands for no clean path
 */
export const unescapePath = (escaped: string): string => convert(tryUnescapePath, 'escaped', escaped)

function convert(attempt: (text: string) => Result<string, EscapeError>, name: string, text: string): string {
  checkString(name, text)
  const result = attempt(text)
  if (result.ok) return result.value
  throw new UnitFileError('unit-file/bad-name', result.error.message)
}

const mustBeEscaped = /^\.|[^A-Za-z0-9:_.]/g

/**
 * Unescapes a part of a unit name: `-` becomes `/`, `\xhh` its byte (bytes that are not UTF-8 become
 * U+DC80…U+DCFF; see byte-text.ts). A zero byte ends the text, as it does in systemd.
 */
export function tryUnescapeName(escaped: string): Result<string, EscapeError> {
  if (/\\(?!x[0-9a-fA-F]{2})/.test(escaped)) {
    return err({ kind: 'bad-escape', message: `in “${escaped}” a \\ is not followed by x and two hexadecimal digits` })
  }
  return ok(unescapeBytes(escaped, /-|\\x(..)/g).replace(/\0.*/s, ''))
}

/**
 * Escapes a path for the name of a device, mount, swap or automount unit: `/dev/sda` becomes `dev-sda`, the root `-`.
 * Redundant slashes and `.` components are dropped; a path with `..` is refused.
 *
 * @see pathEscapeProblem for paths that are accepted but do not round-trip
 */
export function tryEscapePath(path: string): Result<string, EscapeError> {
  const simple = simplifyPath(path)
  if (simple === '' || simple === '/') return ok('-')
  if (!isNormalizedPath(simple)) {
    return err({ kind: 'not-normalized', message: `“${path}” is not a path without “.” and “..”` })
  }
  return ok(escapeName(simple.replace(/^\//, '')))
}

/** Why a path cannot be escaped or does not round-trip; undefined for a normalized absolute path. */
export function pathEscapeProblem(path: string): 'empty' | 'too-long' | 'relative' | 'not-normalized' | undefined {
  if (path === '') return 'empty'
  if (!isPathLengthValid(path)) return 'too-long'
  if (!path.startsWith('/')) return 'relative'
  return tryEscapePath(path).ok ? undefined : 'not-normalized'
}

/** Unescapes an absolute path: `-` is the root. Refused when it is empty or has empty, `.` or `..` parts. */
export function tryUnescapePath(escaped: string): Result<string, EscapeError> {
  if (escaped === '') return err({ kind: 'empty', message: 'the escaped path is empty' })
  if (escaped === '-') return ok('/')
  const text = tryUnescapeName(escaped)
  if (!text.ok) return text
  const path = `/${text.value}`
  if (text.value.startsWith('/') || text.value.endsWith('/') || !isNormalizedPath(path)) {
    return err({ kind: 'not-normalized', message: `“${escaped}” stands for “${path}”, which is not a clean path` })
  }
  return ok(path)
}

/** Escapes a text for a D-Bus object path, like systemd's `bus_label_escape`: `a.service` becomes `a_2eservice`. */
export const escapeBusLabel = (text: string): string =>
  byteStringOfText(text).replace(/^\d|[^A-Za-z0-9]/g, (byte) => hexEscape(byte).replace('\\x', '_')) || '_'

/** `escapeName` as go-systemd does it: a byte below 16 is escaped with one hex digit (`\xa`) instead of two. */
export const goEscapeName = (text: string): string =>
  escapeBytes(text, mustBeEscaped, (byte) => `\\x${byte.charCodeAt(0).toString(16)}`)

/** `tryUnescapeName` as go-systemd does it: invalid escapes, and `\x80` and above, stay as written. Never fails. */
export const goUnescapeName = (escaped: string): string =>
  // Go parses the two characters as a signed 8-bit number, so a sign is accepted and 0x80 and above overflow.
  unescapeBytes(escaped, /-|\\x([0-7+-][0-9a-fA-F])/g)

/** `tryEscapePath` as go-systemd does it: repeated slashes are merged, and `.` and `..` get no special treatment. */
export const goEscapePath = (path: string): string => goEscapeName(path.split('/').filter(Boolean).join('/')) || '-'

/** `tryUnescapePath` as go-systemd does it: a `/` is put in front if there is none; nothing is refused. */
export const goUnescapePath = (escaped: string): string => goUnescapeName(escaped).replace(/^\/?/, '/')

/** Replaces each byte that `forbidden` matches: `/` by `-`, and any other by its escape. */
export const escapeBytes = (text: string, forbidden: RegExp, toEscape = hexEscape): string =>
  byteStringOfText(text).replace(forbidden, (byte) => (byte === '/' ? '-' : toEscape(byte)))

const hexEscape = (byte: string): string => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`

/** @param escapes matches `-`, or an escape with its hexadecimal digits as the first group */
function unescapeBytes(escaped: string, escapes: RegExp): string {
  const byteOf = (_escape: string, digits?: string) =>
    digits === undefined ? '/' : String.fromCharCode(Number.parseInt(digits, 16) & 0xff)
  return textOfByteString(byteStringOfText(escaped).replace(escapes, byteOf))
}
