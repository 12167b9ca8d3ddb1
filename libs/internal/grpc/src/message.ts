/**
 * Protocol buffers without a build step. A message is declared as a table of fields, which gives its TypeScript type
 * and its protobufjs `Type`. protobufjs reads and writes the bytes; `converters.ts` converts its values to ours.
 *
 * @see docs/decisions/030-protobuf-and-grpc.md
 */
import protobuf from 'protobufjs/light.js'
import { generateConverters } from './converters.ts'
import { GrpcError } from './errors.ts'

/** protobufjs's descriptors of one message type and all types nested in it, keyed by their field declarations. */
type Schema = Map<Fields, readonly [name: string, descriptor: protobuf.IType]>

/** Adds a message type's protobufjs descriptor to a schema, and returns the type's name in that schema. */
type Describe = (schema: Schema) => string

/** One field of a message. `Value` is the type after decoding, `Input` the type that encoding accepts. */
export type ProtobufField<Value, Input = Value> = {
  readonly number: number
  /** The name of a scalar type, or the description of a nested message. */
  readonly type: string | Describe
  /** The value of a field that is absent on the wire. */
  readonly defaultValue: Value
  readonly isRepeated: boolean
  /** Explicit presence: the field is encoded even if it has its default value. */
  readonly isOptional: boolean
  /** A member of the message's `oneof`. */
  readonly isOneof: boolean
  /** The name in the .proto file, if it is not the snake_case form of the name in the table. */
  readonly protoName?: string
  /** Whether the value is a `bigint`. */
  readonly isBigInt?: boolean
  /** For an enum: the names of its values, by number. */
  readonly enumNames?: readonly string[]
  /** For a nested message: its fields. */
  readonly table?: () => Fields
  /** Convert one value, or one item of a repeated field, to and from protobufjs's representation. */
  readonly toWire: (input: never) => unknown
  /** The inverse of `toWire`. */
  readonly fromWire: (decoded: never) => unknown
  /** A phantom property: never set at run time, it only lets TypeScript infer `Input`. */
  readonly input?: Input
}

/** The fields of a message, by name. */
export type Fields = Readonly<Record<string, ProtobufField<unknown, unknown>>>

/** A decoded message: every field is present, with its default value if it was absent on the wire. */
export type DecodedMessage<Table extends Fields> = {
  readonly [Name in keyof Table]: Table[Name] extends ProtobufField<infer Value, unknown> ? Value : never
}

/** A message to encode: every field is optional. */
export type MessageInit<Table extends Fields> = {
  readonly [Name in keyof Table]?: (Table[Name] extends ProtobufField<unknown, infer Input> ? Input : never) | undefined
}

/** A protobuf message type, with its encoder and decoder. */
export type ProtobufMessageType<Value, Input> = {
  /** Encodes a message in the protobuf wire format, without gRPC's length prefix. */
  readonly encode: (input: Input) => Buffer
  /**
   * Unknown fields are skipped. A `bytes` field is a view of the argument, not a copy.
   *
   * @throws GrpcError `grpc/internal` if the bytes are not a valid message of this type
   */
  readonly decode: (bytes: Uint8Array) => Value
  /**
   * As `decode`, for bytes from a client. A megabyte of tiny fields would take seconds and much memory.
   *
   * @throws GrpcError also `grpc/resource-exhausted`, for more than 131,072 fields on all levels together
   */
  readonly decodeLimited: (bytes: Uint8Array) => Value
  /** The table that declares the message. */
  readonly table: Fields
  /** Used by `field.message` to nest this message in another one. */
  readonly nested: Pick<ProtobufField<unknown>, 'toWire' | 'fromWire'> & { readonly describe: Describe }
}

/** Enough for a transaction of 20,000 operations. */
const fieldsMax = 131_072

/** Declares a message type by its name and its fields. */
export function message<const Table extends Fields>(
  name: string,
  table: Table,
): ProtobufMessageType<DecodedMessage<Table>, MessageInit<Table>> {
  const fields = Object.entries(table)

  const describe: Describe = (schema) => {
    const known = schema.get(table)
    if (known !== undefined) return known[0]
    const uniqueName = `${name}${schema.size}`
    // proto2, because proto3 rejects a whole message for one string that is not UTF-8. `toWire` omits default values.
    const descriptor: protobuf.IType = { edition: 'proto2', fields: {} }
    const oneof = fields.filter(([, { isOneof }]) => isOneof).map(([fieldName]) => fieldName)
    if (oneof.length > 0) descriptor.oneofs = { oneof: { oneof } }
    schema.set(table, [uniqueName, descriptor])
    for (const [fieldName, { number, type, isRepeated }] of fields) {
      descriptor.fields[fieldName] = {
        id: number,
        type: typeof type === 'string' ? type : type(schema),
        ...(isRepeated ? { rule: 'repeated', options: { packed: true } } : {}),
      }
    }
    return uniqueName
  }

  // Compiled at first use, so that declaring a message costs no start-up time.
  const type = once(() => compile(describe))
  const converters = once(() => generateConverters(table))
  const toWire = (input: object): object => converters().toWire(input)
  // The cast is safe: the converter sets every declared field of the message.
  const fromWire = (wire: object) => converters().fromWire(wire) as DecodedMessage<Table>

  const read = (reader: protobuf.Reader): DecodedMessage<Table> => {
    try {
      reader.discardUnknown = false
      return fromWire(type().decode(reader))
    } catch (error) {
      if (error instanceof GrpcError) throw error
      const reason = error instanceof Error ? error.message : String(error)
      throw new GrpcError('grpc/internal', `the bytes are not a ${name}: ${reason}`)
    }
  }

  return {
    encode: (input) => asBuffer(type().encode(toWire(input)).finish(true)),
    decode: (bytes) => read(protobuf.Reader.create(asBuffer(bytes))),
    decodeLimited: (bytes) => read(limitFields(protobuf.Reader.create(asBuffer(bytes)))),
    table,
    nested: { describe, toWire, fromWire },
  }
}

function limitFields(reader: protobuf.Reader): protobuf.Reader {
  if (reader.len <= fieldsMax) return reader
  const readTag = reader.tag.bind(reader)
  let count = 0
  reader.tag = () => {
    count += 1
    if (count > fieldsMax)
      throw new GrpcError('grpc/resource-exhausted', `the message has more than ${fieldsMax} fields`)
    return readTag()
  }
  return reader
}

function compile(describe: Describe): protobuf.Type {
  const schema: Schema = new Map()
  const name = describe(schema)
  return protobuf.Root.fromJSON({ nested: Object.fromEntries(schema.values()) }).lookupType(name)
}

/** A `Buffer` on the same memory. */
export const asBuffer = (bytes: Uint8Array): Buffer =>
  Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)

const identity = (value: unknown): unknown => value

const toNumber = ({ low, high, unsigned }: protobuf.Long): number =>
  (unsigned ? high >>> 0 : high) * 2 ** 32 + (low >>> 0)

const toClampedNumber = (long: protobuf.Long): number =>
  Math.max(Number.MIN_SAFE_INTEGER, Math.min(toNumber(long), Number.MAX_SAFE_INTEGER))

function toSafeNumber(long: protobuf.Long): number {
  const value = toNumber(long)
  if (!Number.isSafeInteger(value)) throw new RangeError(`a number is beyond 2^53: ${value}`)
  return value
}

const toBigInt = ({ low, high, unsigned }: protobuf.Long): bigint =>
  (BigInt(unsigned ? high >>> 0 : high) << 32n) | BigInt(low >>> 0)

const toLong = (value: bigint): Pick<protobuf.Long, 'low' | 'high'> => ({
  low: Number(BigInt.asIntN(32, value)),
  high: Number(BigInt.asIntN(32, value >> 32n)),
})

/** A field for an ID, which needs all 64 bits. */
const idField = (type: 'int64' | 'uint64') => scalar(type, 0n, { isBigInt: true, toWire: toLong, fromWire: toBigInt })

/** protobufjs reads a string as base64, so a caller in plain JavaScript would silently send other bytes. */
function refuseString(value: unknown): unknown {
  if (typeof value === 'string') throw new TypeError('a bytes field takes no string: pass Buffer.from(text)')
  return value
}

const scalar =
  <Value>(
    type: string,
    defaultValue: Value,
    convert: Partial<Pick<ProtobufField<Value>, 'toWire' | 'fromWire' | 'isBigInt'>> = {},
  ) =>
  (number: number): ProtobufField<Value> => ({
    number,
    type,
    defaultValue,
    isRepeated: false,
    isOptional: false,
    isOneof: false,
    toWire: identity,
    fromWire: identity,
    ...convert,
  })

function once<Value>(create: () => Value): () => Value {
  let value: Value | undefined
  return () => {
    value ??= create()
    return value
  }
}

/** Field declarations. Each takes the field number. */
export const field = {
  bool: scalar('bool', false),
  /** An integer. Decoding fails above 2^53, where a `number` is not exact. */
  int64: scalar('int64', 0, { fromWire: toSafeNumber }),
  uint64: scalar('uint64', 0, { fromWire: toSafeNumber }),
  uint32: scalar('uint32', 0),
  /** An int64 that saturates at ±(2^53 − 1). For limits and bounds, where clients send 2^63 − 1 for "no limit". */
  clampedInt64: scalar('int64', 0, { fromWire: toClampedNumber }),
  /** An unsigned 64-bit ID, such as a member ID, as a `bigint`. */
  unsignedId: idField('uint64'),
  /** A signed 64-bit ID, such as a lease ID, as a `bigint`. */
  id: idField('int64'),
  /** UTF-8. Also for `bytes` fields that are known to hold text. */
  text: scalar('string', ''),
  bytes: scalar<Uint8Array>('bytes', Buffer.alloc(0), { toWire: refuseString }),
  /** A nested message; `undefined` when absent. `inner` is called once, at first use, so a message can contain itself. */
  message: <Value, Input>(
    number: number,
    inner: () => ProtobufMessageType<Value, Input>,
  ): ProtobufField<Value | undefined, Input> => {
    const type = once(inner)
    return {
      number,
      type: (schema) => type().nested.describe(schema),
      table: () => type().table,
      defaultValue: undefined,
      isRepeated: false,
      isOptional: true,
      isOneof: false,
      toWire: (input) => type().nested.toWire(input),
      fromWire: (decoded) => type().nested.fromWire(decoded),
    }
  },
  /** As `message`, but encoding also accepts the nested message's bytes, and copies them. It must not contain itself. */
  embedded: <Value, Input>(
    number: number,
    type: ProtobufMessageType<Value, Input>,
  ): ProtobufField<Value | undefined, Input | Uint8Array> => ({
    number,
    type: 'bytes',
    defaultValue: undefined,
    isRepeated: false,
    isOneof: false,
    table: () => type.table,
    isOptional: true,
    toWire: (input: Input | Uint8Array) => (input instanceof Uint8Array ? input : type.encode(input)),
    fromWire: type.decode,
  }),
  /** An enum whose values count from 0, by name. A value without a name stays a number. */
  enum: <const Name extends string>(
    number: number,
    names: readonly [Name, ...Name[]],
  ): ProtobufField<Name | number> => ({
    ...scalar<Name | number>('int32', names[0])(number),
    enumNames: names,
    toWire: (value: Name | number) => (typeof value === 'number' ? value : names.indexOf(value)),
    fromWire: (value: number) => names[value] ?? value,
  }),
  /** Gives a field its name in the .proto file, for JSON. Default: the snake_case form of its name in the table. */
  named: <Value, Input>(protoName: string, one: ProtobufField<Value, Input>): ProtobufField<Value, Input> => ({
    ...one,
    protoName,
  }),
  /** Makes a field a member of the message's one `oneof`. Of several members on the wire, only the last is decoded. */
  oneof: <Value, Input>(one: ProtobufField<Value, Input>): ProtobufField<Value | undefined, Input> => ({
    ...one,
    defaultValue: undefined,
    isOptional: true,
    isOneof: true,
  }),
  /** Gives a field explicit presence: it decodes to `undefined` when absent. */
  optional: <Value, Input>({
    input: _,
    ...one
  }: ProtobufField<Value, Input>): ProtobufField<Value | undefined, Input> => ({
    ...one,
    defaultValue: undefined,
    isOptional: true,
  }),
  repeated: <Value, Input>({
    input: _,
    ...one
  }: ProtobufField<Value, Input>): ProtobufField<readonly Exclude<Value, undefined>[], readonly Input[]> => ({
    ...one,
    defaultValue: Object.freeze([]),
    isRepeated: true,
  }),
} as const
