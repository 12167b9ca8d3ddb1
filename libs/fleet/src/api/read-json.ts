/**
 * Parses a request body as Go's `encoding/json` does in the original daemon: only the first value counts, field names
 * are case-insensitive, and errors have the same text. Source: docs/rules/fleet.md §8.
 */
import { foldGoName, parseFirstGoJson, plainValue } from '@cluster/go-text'
import { byteStringOf, err, ok, type Result, textOf } from '@cluster/prelude'

export type BadJson = { readonly message: string }

/** Limit on nesting; valid requests stay far below it. */
const depthMax = 200

/** Parses the first JSON value of a text. Lone surrogates become U+FFFD. */
export function readFirstJson(text: string): Result<unknown, BadJson> {
  const json = parseFirstGoJson(byteStringOf(text), depthMax)
  return json.ok ? ok(plainValue(json.value)) : err({ message: textOf(json.error) })
}

/** The name of a JSON type in Go's error messages. */
export const goTypeName = (value: unknown): string => {
  if (Array.isArray(value)) return 'array'
  if (typeof value === 'boolean') return 'bool'
  return typeof value
}

/** Looks up a field as Go does: case-insensitive, the last match wins, and `null` counts as absent. */
export function fieldOf(object: object, name: string): unknown {
  const wanted = foldGoName(name)
  const found = Object.entries(object).findLast(([key]) => foldGoName(key) === wanted)?.[1]
  return found === null ? undefined : found
}
