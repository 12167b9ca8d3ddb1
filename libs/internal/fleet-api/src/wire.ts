/**
 * valibot schemas that work in both directions. valibot only decodes, so `encode` walks the same schema to write a
 * value: it renames fields to their wire names, keeps the declared order, and omits an empty field that has a default
 * (Go's `omitempty`). Source: docs/rules/fleet.md §8 "Entities".
 */
import { err, type JsonValue, ok, type Result } from '@cluster/prelude'
import * as v from 'valibot'

/** A schema that decodes JSON to `Value`. */
export type Schema<Value = unknown> = v.GenericSchema<unknown, Value>

type DeepReadonly<Value> = Value extends object ? { readonly [Key in keyof Value]: DeepReadonly<Value[Key]> } : Value

/**
 * The schema of a field whose type is read-only already, and is taken as it is. The compiler then writes the type's name
 * into declarations, and not each member of a large union. The marker exists only in the type.
 */
export type NamedSchema<Value> = Schema<Value> & { readonly '~named'?: true }

/** The type that a schema decodes to and encodes from. */
export type DecodedValue<Of> = Of extends Schema
  ? '~named' extends keyof Of
    ? v.InferOutput<Of>
    : DeepReadonly<v.InferOutput<Of>>
  : undefined

type Fields = Readonly<Record<string, Schema>>
type OptionalKey<Of extends Fields> = {
  [Key in keyof Of]: undefined extends DecodedValue<Of[Key]> ? Key : never
}[keyof Of]
type Flatten<Value> = { [Key in keyof Value]: Value[Key] } & {}
type ObjectOf<Of extends Fields> = Flatten<
  { readonly [Key in Exclude<keyof Of, OptionalKey<Of>>]: DecodedValue<Of[Key]> } & {
    readonly [Key in OptionalKey<Of>]?: DecodedValue<Of[Key]>
  }
>

/** The properties that `encode` reads: two of our own, and those of valibot's `optional` and `array`. */
type Encodable = Schema & {
  readonly wireName?: string
  readonly toWire?: (value: never) => unknown
  readonly wrapped?: Schema
  readonly default?: unknown
  readonly item?: Schema
}

/** An object schema; {@link withWireName} renames fields. `message` is the error for a missing field or wrong type. */
export function wireObject<const Of extends Fields>(fields: Of, message?: string): Schema<ObjectOf<Of>> {
  const entries = Object.entries<Encodable>(fields).map(([key, schema]) => ({
    key,
    wireName: schema.wireName ?? key,
    schema,
    encode: encoderOf(schema),
  }))
  const wire = v.object(Object.fromEntries(entries.map(({ wireName, schema }) => [wireName, schema])), message)
  const rename = (decoded: Record<string, unknown>): unknown => {
    const value: Record<string, unknown> = {}
    for (const { key, wireName } of entries) {
      const field = decoded[wireName]
      if (field !== undefined) value[key] = field
    }
    return value
  }
  const toWire = (value: Record<string, unknown>): unknown => {
    const encoded: Record<string, unknown> = {}
    for (const { key, wireName, encode } of entries) {
      const field = value[key]
      if (field !== undefined) encoded[wireName] = encode(field)
    }
    return encoded
  }
  const isRenamed = entries.some(({ key, wireName }) => key !== wireName)
  const decoding: Schema = isRenamed ? v.pipe(wire, v.transform(rename)) : wire
  // The cast is safe: `entries` has the same keys and schemas as `fields`, which the compiler cannot infer.
  return Object.assign(decoding as Schema<ObjectOf<Of>>, { toWire })
}

/** A field of an {@link object} that has another name on the wire, and optionally a description for OpenAPI. */
export const withWireName = <Of extends Schema>(wireName: string, schema: Of, description?: string): Of => ({
  ...schema,
  ...(description !== undefined && withOpenApiDescription(description, schema)),
  wireName,
})

/** Adds the description that the OpenAPI document shows. Like `v.pipe`, but decoding skips the extra step. */
export function withOpenApiDescription<Of extends Schema>(text: string, schema: Of): Schema<v.InferOutput<Of>> {
  // The description goes first, because the JSON Schema of a pipe's input ends at its first transformation.
  const [base, ...actions] = stepsOf(schema)
  return Object.assign({ ...schema }, { pipe: [base, v.description(text), ...actions] })
}

const stepsOf = (step: object): readonly object[] =>
  'pipe' in step && Array.isArray(step.pipe) ? step.pipe.flatMap(stepsOf) : [step]

/** Wraps a schema with conversions in both directions, for a value that has another shape in code than in the JSON. */
export function withWireConversion<Of extends Schema, Value>(
  schema: Of,
  fromWire: (wire: DecodedValue<Of>) => Value,
  toWire: (value: Value) => DecodedValue<Of>,
): Schema<Value> {
  const decoding = v.pipe(
    schema,
    v.transform((wire) => fromWire(wire as DecodedValue<Of>)),
  )
  const encodeWire = encoderOf(schema)
  const encodeValue = (value: Value): unknown => {
    const wire = toWire(value)
    return wire === undefined ? undefined : encodeWire(wire)
  }
  return Object.assign(decoding, { toWire: encodeValue })
}

/** A fact as replies have it: with `message`, its sentence. Clients can show that even for a kind that they do not know. */
export const withMessage = <Fact>(fact: Schema<Fact>) =>
  // The compiler cannot resolve the output type of an intersection with a generic part.
  v.intersect([fact, v.object({ message: v.string() })]) as Schema as Schema<Fact & { readonly message: string }>

/** An object of strings. `v.record` drops `prototype`, `constructor` and `__proto__`, which are valid metadata keys. */
export function stringRecordOf(text: v.GenericSchema<string>): Schema<Record<string, string>> {
  const plainRecord = v.record(text, text)
  const record: typeof plainRecord = {
    ...plainRecord,
    '~run'(dataset, config) {
      const input = dataset.value
      const result = plainRecord['~run'](dataset, config)
      // `fromEntries` defines each key as an own property, so `__proto__` changes no prototype.
      if (result.issues === undefined)
        result.value = Object.fromEntries(Object.entries(input ?? {}).filter(([, value]) => typeof value === 'string'))
      return result
    },
  }
  return record
}

/** The schema of a JSON object with one field, which decodes to just that field's value. */
export const singleFieldObject = <Of extends Schema>(
  key: string,
  schema: Of,
  message?: string,
): Schema<DecodedValue<Of>> =>
  withWireConversion(
    wireObject<Fields>({ [key]: schema }, message),
    (wire) => wire[key] as DecodedValue<Of>,
    (value) => ({ [key]: value }),
  )

/** The JSON form of a value. A union is written unchanged, so it must not contain renamed fields. */
export const encode = <Of extends Schema>(schema: Of, value: DecodedValue<Of>): JsonValue =>
  encoderOf(schema)(value) as JsonValue

type Encoder = (value: unknown) => unknown

const unchanged: Encoder = (value) => value

/** Builds a schema's encoder once, not for each list item. The encoder is never called with `undefined`. */
function encoderOf({ toWire, wrapped, default: fallback, item }: Encodable): Encoder {
  if (toWire !== undefined) return toWire as Encoder
  const inner = wrapped ?? item
  if (inner === undefined) return unchanged
  const encodeInner = encoderOf(inner)
  if (item !== undefined) return (items) => (items as readonly unknown[]).map(encodeInner)
  return fallback === undefined ? encodeInner : (value) => (isZeroValue(value) ? undefined : encodeInner(value))
}

/** Every default in these schemas is the zero value of its type, as in Go. */
const isZeroValue = (value: unknown): boolean =>
  typeof value === 'object' && value !== null
    ? (Array.isArray(value) ? value : Object.keys(value)).length === 0
    : !value

/** The decoded value, or the first problem: the schema's own message, or valibot's with the path of the field. */
export function decode<Of extends Schema>(schema: Of, json: unknown): Result<DecodedValue<Of>, string> {
  // valibot accepts an array as an object without fields, which would read as an empty page.
  if (Array.isArray(json) && schema.type === 'object') {
    return err('the body: Invalid type: Expected Object but received Array')
  }
  const parsed = v.safeParse(schema, json, { abortEarly: true })
  if (parsed.success) return ok(parsed.output as DecodedValue<Of>)
  const [issue] = parsed.issues
  if (!issue.message.startsWith('Invalid ')) return err(issue.message)
  const path = v.getDotPath(issue)
  return err(`${path === null ? 'the body' : `"${path}"`}: ${issue.message}`)
}

/** An optional query parameter that is `true` or `false`. */
export function booleanParameter(name: string, description: string) {
  const text = v.pipe(v.string(), v.regex(/^(true|false)$/, `"${name}" is true or false`))
  return withWireName(name, v.optional(withWireConversion(text, (given) => given === 'true', String)), description)
}

const dryRunDescription = 'Check the request and reply, but change nothing'

/** The field with which a request asks for its preview. */
export const isDryRun = withWireName('dryRun', v.optional(v.boolean()), dryRunDescription)

/** The same in the query, for a request without a body. */
export const dryRunParameter = booleanParameter('dryRun', dryRunDescription)
