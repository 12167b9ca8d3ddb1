/**
 * Parses a request body as Go's `encoding/json` does in the original daemon: only the first value counts, field names
 * are case-insensitive, and errors have the same text. Source: docs/rules/fleet.md §8.
 */

import { foldGoFieldName, goJsonToJsValue, parseFirstGoJson } from '@cluster/go-text'
import { byteStringOf, decodeUtf8ByteString, err, ok, type Result } from '@cluster/prelude'

export type JsonSyntaxError = { readonly message: string }

/** Limit on nesting; valid requests stay far below it. */
const depthMax = 200

/** Parses the first JSON value of a text. Lone surrogates become U+FFFD. */
export function parseFirstJsonValue(text: string): Result<unknown, JsonSyntaxError> {
  const json = parseFirstGoJson(byteStringOf(text), depthMax)
  return json.ok ? ok(goJsonToJsValue(json.value)) : err({ message: decodeUtf8ByteString(json.error) })
}

/** Go's message for a JSON value that has the wrong type for its target. */
export function goUnmarshalErrorMessage(value: unknown, target: string): string {
  const type = Array.isArray(value) ? 'array' : typeof value === 'boolean' ? 'bool' : typeof value
  return `json: cannot unmarshal ${type} into Go ${target}`
}

/** Looks up a field as Go does: case-insensitive, the last match wins, and `null` counts as absent. */
export function caseInsensitiveField(object: object, name: string): unknown {
  const wanted = foldGoFieldName(name)
  const found = Object.entries(object).findLast(([key]) => foldGoFieldName(key) === wanted)?.[1]
  return found === null ? undefined : found
}

/**
 * Reads string fields as Go decodes them into a struct. An absent field is `''`.
 *
 * @param struct the name of the struct in Go's error message
 */
export function readStringFields<Name extends string>(object: object, struct: string, names: readonly Name[]) {
  const fields = names.map((name) => [name, caseInsensitiveField(object, name) ?? ''] as const)
  const [name, value] = fields.find(([, each]) => typeof each !== 'string') ?? []
  if (name !== undefined) return err(goUnmarshalErrorMessage(value, `struct field ${struct}.${name} of type string`))
  return ok(Object.fromEntries(fields) as Record<Name, string>)
}
