/**
 * The JSON mapping of protocol buffers: bytes are base64, 64-bit integers are strings, enums are names, and default
 * values are left out. Fields have the names of the .proto file; lowerCamelCase is accepted too.
 * @see https://protobuf.dev/programming-guides/json/
 */
import protobuf from 'protobufjs/light.js'
import { GrpcError } from './errors.ts'
import { asBuffer, type Fields, type ProtobufField, type ProtobufMessageType } from './message.ts'

type Field = ProtobufField<unknown, unknown>
type JsonObject = Readonly<Record<string, unknown>>
type NamedField = {
  readonly name: string
  readonly protoName: string
  readonly camelName: string
  readonly field: Field
}

/** As deep as the binary decoder goes. */
const depthMax = 100
/** A longer message is decoded in slices of about this size. */
const sliceBytes = 256 * 1024

/**
 * Encodes a parsed JSON value as a message. Unknown fields and `null` are ignored.
 * @throws GrpcError `grpc/invalid-argument`, with the path of the field that does not fit
 */
export function encodeFromJson(type: ProtobufMessageType<unknown, never>, json: unknown): Buffer {
  return type.encode(readMessage(type.table, json ?? {}, 'the request', 0) as never) // Built from the type's own table.
}

/**
 * Renders an encoded message as JSON, in pieces, so that the caller can yield between those of a large one. The items of
 * a repeated field must be adjacent, as every encoder writes them.
 */
export function* renderJson(type: ProtobufMessageType<unknown, never>, bytes: Uint8Array): Generator<string> {
  let text = '{'
  let last: { readonly name: string; readonly end: string } | undefined
  for (const slice of splitAtFields(bytes)) {
    if (last !== undefined) {
      yield text
      text = ''
    }
    for (const [name, value] of Object.entries(writeMessage(type.table, type.decode(slice)))) {
      const json = JSON.stringify(value)
      const end = Array.isArray(value) ? ']' : ''
      const open = json.slice(0, json.length - end.length)
      text += last?.name === name ? `,${open.slice(1)}` : `${last === undefined ? '' : `${last.end},`}"${name}":${open}`
      last = { name, end }
    }
  }
  yield `${text}${last?.end ?? ''}}`
}

function* splitAtFields(bytes: Uint8Array): Generator<Uint8Array> {
  const reader = protobuf.Reader.create(asBuffer(bytes))
  let start = 0
  while (bytes.length - start > sliceBytes) {
    while (reader.pos - start < sliceBytes) reader.skipType(reader.uint32() & 7)
    yield bytes.subarray(start, reader.pos)
    start = reader.pos
  }
  yield bytes.subarray(start)
}

const namedFields = new WeakMap<Fields, readonly NamedField[]>()

function fieldsOf(table: Fields): readonly NamedField[] {
  const fields =
    namedFields.get(table) ??
    Object.entries(table).map(([name, field]) => ({
      name,
      field,
      protoName: field.protoName ?? name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      camelName: field.protoName ?? name,
    }))
  namedFields.set(table, fields)
  return fields
}

function writeMessage(table: Fields, decoded: unknown): JsonObject {
  const json: Record<string, unknown> = {}
  for (const { name, protoName, field } of fieldsOf(table)) {
    const value = (decoded as JsonObject)[name] // A decoded message has every field of its table.
    const isEmpty = (Array.isArray(value) || value instanceof Uint8Array) && value.length === 0
    if (value === field.defaultValue || (isEmpty && (field.isRepeated || !field.isOptional))) continue
    json[protoName] = Array.isArray(value) ? value.map((item) => writeValue(field, item)) : writeValue(field, value)
  }
  return json
}

function writeValue({ table, type }: Field, value: unknown): unknown {
  if (table !== undefined) return writeMessage(table(), value)
  if (value instanceof Uint8Array) return asBuffer(value).toString('base64')
  return type === 'int64' || type === 'uint64' ? String(value) : value
}

const invalid = (place: string, expected: string): GrpcError =>
  new GrpcError('grpc/invalid-argument', `${place} must be ${expected}`)

const isObject = (json: unknown): json is JsonObject =>
  typeof json === 'object' && json !== null && !Array.isArray(json)

function readMessage(table: Fields, json: unknown, place: string, depth: number): JsonObject {
  if (!isObject(json)) throw invalid(place, 'an object')
  if (depth >= depthMax) throw invalid('the request', `nested less than ${depthMax} levels deep`)
  const message: Record<string, unknown> = {}
  let oneof: string | undefined
  for (const { name, protoName, camelName, field } of fieldsOf(table)) {
    const value = json[protoName] ?? json[camelName]
    if (value === undefined || value === null) continue
    const inner = depth === 0 ? protoName : `${place}.${protoName}`
    if (field.isOneof && oneof !== undefined) throw invalid(inner, `left out, because ${oneof} is given`)
    if (field.isOneof) oneof = protoName
    if (!field.isRepeated) message[name] = readValue(field, value, inner, depth)
    else if (Array.isArray(value))
      message[name] = value.map((item, at) => readValue(field, item, `${inner}[${at}]`, depth))
    else throw invalid(inner, 'a list')
  }
  return message
}

function readValue(field: Field, json: unknown, place: string, depth: number): unknown {
  const { table, type, enumNames } = field
  if (table !== undefined) return readMessage(table(), json, place, depth + 1)
  if (enumNames !== undefined) {
    if (typeof json === 'string' ? enumNames.includes(json) : typeof json === 'number' && json === (json | 0))
      return json
    throw invalid(place, `one of ${enumNames.join(', ')}`)
  }
  if (type === 'bool' || type === 'string') {
    if (typeof json === (type === 'bool' ? 'boolean' : 'string')) return json
    throw invalid(place, type === 'bool' ? 'true or false' : 'a string')
  }
  if (type !== 'bytes') return readInteger(field, json, place)
  if (typeof json === 'string' && !/[^\w+/=\r\n-]|=[^=\r\n]/.test(json)) return Buffer.from(json, 'base64')
  throw invalid(place, 'base64')
}

function readInteger({ type, isBigInt }: Field, json: unknown, place: string): bigint | number {
  const isInteger = typeof json === 'string' ? /^-?\d{1,20}$/.test(json) : Number.isSafeInteger(json)
  const value = isInteger ? BigInt(String(json)) : undefined
  const wrapped =
    type === 'int64' ? BigInt.asIntN(64, value ?? 0n) : BigInt.asUintN(type === 'uint32' ? 32 : 64, value ?? 0n)
  if (wrapped !== value) throw invalid(place, `an integer of type ${type}`)
  return isBigInt === true
    ? wrapped
    : Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number(wrapped), Number.MAX_SAFE_INTEGER))
}
