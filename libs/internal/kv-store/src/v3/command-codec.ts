/** Encodes commands as Raft log entries; see docs/formats/mvcc.md. */
import type { Latin1Codec } from '@cluster/prelude'
import { portableLatin1Codec } from '@cluster/prelude'
import { KvStoreError } from '../errors.ts'
import { ByteReader, ByteWriter } from '../varint.ts'
import {
  type Alarm,
  alarmTypes,
  type Compare,
  compareResults,
  compareTargets,
  type KeyRange,
  type MvccCommand,
  type Operation,
  sortOrders,
  sortTargets,
} from './command.ts'
import { mvccLimits } from './validate.ts'

/** The first byte of a command and of a snapshot part. Those of v2 start with their format version, which is below 128. */
export const mvccTag = 0x83
const formatVersion = 1

/** A kind is encoded as its index. */
const kinds = [
  'range',
  'put',
  'delete-range',
  'txn',
  'compact',
  'lease-grant',
  'lease-revoke',
  'lease-renew',
  'alarm',
] as const satisfies readonly MvccCommand['kind'][]
const alarmActions = ['activate', 'deactivate'] as const
const mvccKinds: ReadonlySet<string> = new Set(kinds)
/** The numbers and flags of one operation or comparison never take more. */
const fixedBytesMax = 96

/** Tells a command of this store from others that share its log. */
export const isMvccCommand = (command: { readonly kind: string }): command is MvccCommand => mvccKinds.has(command.kind)

/** Tells an encoded command of this store from one of v2. */
export const isEncodedMvccCommand = (bytes: Uint8Array): boolean => bytes[0] === mvccTag

/** An upper bound for the encoded size of a command, in bytes. */
export function encodedMvccSizeMax(command: MvccCommand): number {
  if (command.kind === 'put') return fixedBytesMax + command.key.length + command.value.length
  if (command.kind === 'lease-renew') return fixedBytesMax + 10 * command.ids.length
  if (command.kind !== 'txn') return 'key' in command ? rangeSizeMax(command) : fixedBytesMax
  let size = fixedBytesMax
  for (const one of command.compare) size += rangeSizeMax(one) + (one.target === 'value' ? one.operand.length : 0)
  for (const one of command.success) size += encodedMvccSizeMax(one)
  for (const one of command.failure) size += encodedMvccSizeMax(one)
  return size
}

const rangeSizeMax = ({ key, rangeEnd = '' }: KeyRange): number => fixedBytesMax + key.length + rangeEnd.length

/**
 * Encodes a valid command at `at` and returns the end offset. `into` must have room for `encodedMvccSizeMax` bytes.
 *
 * @throws RangeError or InvariantError for a value that would not decode to itself, such as a fraction
 */
export function encodeMvccCommand(
  command: MvccCommand,
  into: Uint8Array,
  at: number,
  codec: Latin1Codec = portableLatin1Codec,
): number {
  return writeCommand(new ByteWriter(into, at).byte(mvccTag).byte(formatVersion), command, codec).at
}

function writeCommand(writer: ByteWriter, command: MvccCommand, codec: Latin1Codec): ByteWriter {
  writeChoice(writer, kinds, command.kind)
  switch (command.kind) {
    case 'range':
      writeRange(writer, command, codec).byte(flagsOf(command.serializable, command.keysOnly, command.countOnly))
      writeChoice(writer, sortOrders, command.sortOrder ?? 'none')
      writeChoice(writer, sortTargets, command.sortTarget ?? 'key')
      for (const name of rangeNumbers) writeNumber(writer, command[name] ?? 0)
      return writer
    case 'put':
      writer.byteString(command.key, codec).lengthPrefixed(command.value)
      writer.byte(flagsOf(command.prevKv, command.ignoreValue, command.ignoreLease))
      return command.lease ? writeId(writer, command.lease) : writer.byte(0)
    case 'delete-range':
      return writeRange(writer, command, codec).byte(flagsOf(command.prevKv))
    case 'txn':
      writeList(writer, command.compare, (compare) => writeCompare(writer, compare, codec))
      writeList(writer, command.success, (inner) => writeCommand(writer, inner, codec))
      return writeList(writer, command.failure, (inner) => writeCommand(writer, inner, codec))
    case 'compact':
      return writeNumber(writer, command.revision)
    case 'lease-grant':
      return writeNumber(writeId(writer, command.id), command.ttlSeconds)
    case 'lease-revoke':
      return writeId(writer, command.id)
    case 'lease-renew':
      return writeList(writer, command.ids, (id) => writeId(writer, id))
    case 'alarm':
      return writeAlarm(writeChoice(writer, alarmActions, command.action), command.alarm)
    default:
      return command satisfies never
  }
}

const rangeNumbers = [
  'limit',
  'revision',
  'minModRevision',
  'maxModRevision',
  'minCreateRevision',
  'maxCreateRevision',
] as const

function writeCompare(writer: ByteWriter, compare: Compare, codec: Latin1Codec): void {
  writeChoice(writeRange(writer, compare, codec), compareResults, compare.result)
  writeChoice(writer, compareTargets, compare.target)
  if (compare.target === 'value') writer.lengthPrefixed(compare.operand)
  else if (compare.target === 'lease') writeId(writer, compare.operand)
  else writeNumber(writer, compare.operand)
}

export function writeAlarm(writer: ByteWriter, { memberId, type }: Alarm): ByteWriter {
  if (!/^(0|[1-9a-f][0-9a-f]{0,15})$/.test(memberId)) throw new RangeError(`${memberId} is not a member ID`)
  return writeChoice(writer.int64(BigInt(`0x${memberId}`)), alarmTypes, type)
}

const writeRange = (writer: ByteWriter, { key, rangeEnd = '' }: KeyRange, codec: Latin1Codec): ByteWriter =>
  writer.byteString(key, codec).byteString(rangeEnd, codec)

function writeList<Item>(writer: ByteWriter, items: readonly Item[], write: (item: Item) => void): ByteWriter {
  writer.varint(items.length)
  for (const item of items) write(item)
  return writer
}

function writeChoice<Choice>(writer: ByteWriter, choices: readonly Choice[], choice: Choice): ByteWriter {
  if (!choices.includes(choice)) throw new RangeError(`${choice} is not one of ${choices.join(', ')}`)
  return writer.byte(choices.indexOf(choice))
}

function writeId(writer: ByteWriter, id: bigint): ByteWriter {
  if (BigInt.asIntN(64, id) !== id) throw new RangeError(`${id} is not a signed 64-bit integer`)
  return writer.int64(id)
}

const writeNumber = (writer: ByteWriter, value: number): ByteWriter =>
  Number.isSafeInteger(value) && value >= 0 ? writer.varint(value) : writeId(writer, BigInt(value))

const flagsOf = (first = false, second = false, third = false, fourth = false): number =>
  Number(first) | (Number(second) << 1) | (Number(third) << 2) | (Number(fourth) << 3)

/**
 * Decodes a command. Its values are views of `bytes`.
 *
 * @throws KvStoreError `kv-store/unknown-version`, `kv-store/invalid-command`
 */
export function decodeMvccCommand(bytes: Uint8Array, codec: Latin1Codec = portableLatin1Codec): MvccCommand {
  if (isEncodedMvccCommand(bytes) && bytes.length > 1 && bytes[1] !== formatVersion) {
    throw new KvStoreError('kv-store/unknown-version', `the v3 command has format version ${bytes[1]}`, {
      hint: 'start the program that wrote it, or a newer one',
    })
  }
  const reader = new ByteReader(bytes, 2)
  const command = readCommand(reader, codec, 0)
  if (!isEncodedMvccCommand(bytes) || reader.isBroken || reader.left !== 0) throw invalidCommand()
  return command
}

function readCommand(reader: ByteReader, codec: Latin1Codec, depth: number): MvccCommand {
  const kind = readChoice(reader, kinds)
  switch (kind) {
    case 'range': {
      const [range, flags] = [readRange(reader, codec), reader.byte()]
      const [serializable, keysOnly, countOnly] = [(flags & 1) !== 0, (flags & 2) !== 0, (flags & 4) !== 0]
      const [sortOrder, sortTarget] = [readChoice(reader, sortOrders), readChoice(reader, sortTargets)]
      const numbers = Object.fromEntries(rangeNumbers.map((name) => [name, readNumber(reader)]))
      return { kind, ...range, serializable, keysOnly, countOnly, sortOrder, sortTarget, ...numbers }
    }
    case 'put': {
      const [key, value, flags] = [reader.byteString(codec), reader.lengthPrefixed(), reader.byte()]
      const [prevKv, ignoreValue, ignoreLease] = [(flags & 1) !== 0, (flags & 2) !== 0, (flags & 4) !== 0]
      return { kind, key, value, lease: reader.int64(), prevKv, ignoreValue, ignoreLease }
    }
    case 'delete-range':
      return { kind, ...readRange(reader, codec), prevKv: reader.byte() !== 0 }
    case 'txn': {
      if (depth > mvccLimits.txnOperationsMax) throw invalidCommand()
      const readOperation = (): Operation => {
        const inner = readCommand(reader, codec, depth + 1)
        if (inner.kind === 'txn' || 'key' in inner) return inner
        throw invalidCommand()
      }
      const compare = readList(reader, () => readCompare(reader, codec))
      return { kind, compare, success: readList(reader, readOperation), failure: readList(reader, readOperation) }
    }
    case 'compact':
      return { kind, revision: readNumber(reader) }
    case 'lease-grant':
      return { kind, id: reader.int64(), ttlSeconds: readNumber(reader) }
    case 'lease-revoke':
      return { kind, id: reader.int64() }
    case 'lease-renew':
      return { kind, ids: readList(reader, () => reader.int64()) }
    case 'alarm':
      return { kind, action: readChoice(reader, alarmActions), alarm: readAlarm(reader) }
    default:
      return kind satisfies never
  }
}

function readCompare(reader: ByteReader, codec: Latin1Codec): Compare {
  const common = { ...readRange(reader, codec), result: readChoice(reader, compareResults) }
  const target = readChoice(reader, compareTargets)
  if (target === 'value') return { ...common, target, operand: reader.lengthPrefixed() }
  return target === 'lease'
    ? { ...common, target, operand: reader.int64() }
    : { ...common, target, operand: readNumber(reader) }
}

export const readAlarm = (reader: ByteReader): Alarm => ({
  memberId: BigInt.asUintN(64, reader.int64()).toString(16),
  type: readChoice(reader, alarmTypes),
})

const readRange = (reader: ByteReader, codec: Latin1Codec): KeyRange => ({
  key: reader.byteString(codec),
  rangeEnd: reader.byteString(codec),
})

function readList<Item>(reader: ByteReader, read: () => Item): Item[] {
  const items: Item[] = []
  for (let left = reader.varint(); left > 0 && !reader.isBroken; left--) items.push(read())
  return items
}

function readChoice<Choice>(reader: ByteReader, choices: readonly [Choice, ...Choice[]]): Choice {
  const choice = choices[reader.byte()]
  if (choice === undefined) reader.isBroken = true
  return choice ?? choices[0]
}

const readNumber = (reader: ByteReader): number => Number(reader.int64())

const invalidCommand = (): KvStoreError =>
  new KvStoreError('kv-store/invalid-command', 'the bytes are not a v3 command')
