/** Building blocks shared by all text log formats: a one-line message, and fields as `key=value`. */
import type { LogFields } from '@cluster/prelude'
import { escapeControlCharacters } from '@cluster/prelude'
import { roundForLog } from './printable.ts'

/** Renders each field as ` key=value`. Simple words stay bare; other values become JSON, to keep lines parsable. */
export const renderLogFields = (fields: LogFields): string =>
  Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => ` ${key}=${renderValue(value instanceof Error ? value.message : value)}`)
    .join('')

function renderValue(value: unknown): string {
  if (typeof value === 'string' && /^[^\s"=\\\p{Cc}\p{Bidi_Control}]+$/u.test(value)) return value
  // JSON.stringify does not escape every control character (DEL, C1, bidi), so escape the rest.
  return escapeControlCharacters(
    JSON.stringify(typeof value === 'number' ? roundForLog(value) : value) ?? String(value),
  )
}

/** Replaces newlines and other control characters with a space, so that a message cannot forge a second log line. */
export const toSingleLine = (message: string): string => message.replaceAll(/[\p{Cc}\u2028\u2029]+/gu, ' ')
