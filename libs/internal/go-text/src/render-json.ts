/** JSON as Go's encoding/json writes it, so that responses, stored values and hashes match the Go programs'. */

import type { JsonObject, JsonValue } from '@cluster/prelude'

/** Whether the value is an object, neither `null` nor a list. */
export const isJsonObject = (value: JsonValue | undefined): value is JsonObject =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

const escapes: Readonly<Record<string, string>> = {
  '<': '\\u003c',
  '>': '\\u003e',
  '&': '\\u0026',
  '\u2028': '\\u2028',
  '\u2029': '\\u2029',
  '\\b': '\\u0008',
  '\\f': '\\u000c',
}

/** Compact JSON with `<`, `>`, `&`, U+2028 and U+2029 escaped; members keep their order. */
export const renderGoJson = (value: JsonValue): string =>
  // An escaped backslash is matched too, so that a `b` after it is not mistaken for `\b`.
  JSON.stringify(value).replace(/\\[\\bf]|[<>&\u2028\u2029]/g, (found) => escapes[found] ?? found)
