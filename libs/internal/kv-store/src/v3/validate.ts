/** What can be said about a command without the state: whether it is valid, whether it writes, and how much. */
import type { ByteString } from '@cluster/prelude'
import {
  type KeyRange,
  type MvccCommand,
  type MvccErrorCode,
  type MvccRefusal,
  type Operation,
  type RangeRequest,
  refuse,
  type TxnRequest,
} from './command.ts'
import { keyValueOverheadBytesMax } from './key-value.ts'
import { versionOverheadBytes } from './version-table.ts'

/** The limits of requests. */
export const mvccLimits = {
  /** The length of each list of a transaction. A nested one gets what the longest list of its parent has left. */
  txnOperationsMax: 128,
  /** All operations and comparisons of a transaction, nested ones included. etcd has no such limit. */
  txnTotalMax: 8192,
  leaseTtlSecondsMax: 9_000_000_000,
} as const

/** The memory of a lease without keys. */
export const leaseBytes = 320

/** Makes etcd's checks of a request, in etcd's order. Only a command that passes may be applied or logged. */
export function validateCommand(
  command: MvccCommand,
  txnOperationsMax: number = mvccLimits.txnOperationsMax,
): MvccRefusal | undefined {
  if (command.kind === 'lease-grant')
    return command.ttlSeconds > mvccLimits.leaseTtlSecondsMax ? refuse('lease-ttl-too-large') : undefined
  if (command.kind !== 'txn' && !('key' in command)) return undefined
  const code = checkOperation(command, txnOperationsMax)
  if (code !== undefined) return refuse(code)
  if (command.kind !== 'txn') return undefined
  // A raised limit allows longer lists, but no deeper nesting than `decodeMvccCommand` reads back from the log.
  if (txnOperationsMax > mvccLimits.txnOperationsMax && depthOf(command) >= mvccLimits.txnOperationsMax)
    return refuse('too-many-operations')
  const total = flatten(command).reduce((sum, part) => sum + 1 + (part.kind === 'txn' ? part.compare.length : 0), 0)
  if (total > Math.max(mvccLimits.txnTotalMax, 3 * txnOperationsMax + 1)) return refuse('too-many-operations')
  return writesOf(command.success) && writesOf(command.failure) ? undefined : refuse('duplicate-key')
}

/** Whether a command needs no log entry. As in etcd, a nested transaction counts as a write. */
export const isReadOnly = (command: MvccCommand): command is RangeRequest | TxnRequest =>
  everyRange(command, () => true)

/** Whether a command only reads, and accepts stale data. */
export const isSerializable = (command: MvccCommand): boolean =>
  everyRange(command, (range) => range.serializable === true)

function everyRange(command: MvccCommand, holds: (range: RangeRequest) => boolean): boolean {
  const isMatch = (one: MvccCommand): boolean => one.kind === 'range' && holds(one)
  return command.kind === 'txn' ? command.success.every(isMatch) && command.failure.every(isMatch) : isMatch(command)
}

/** About how much a command can add to the store. 0 for those that stay allowed when the store or the disk is full. */
export function growthBytesOf(command: MvccCommand): number {
  if (command.kind === 'put')
    return command.key.length + command.value.length + keyValueOverheadBytesMax + versionOverheadBytes
  if (command.kind !== 'txn') return command.kind === 'lease-grant' ? leaseBytes : 0
  const sum = (branch: readonly Operation[]): number => branch.reduce((bytes, one) => bytes + growthBytesOf(one), 0)
  return Math.max(sum(command.success), sum(command.failure))
}

/** An operation, and all operations in both branches of it at any depth. */
export function flatten(operation: Operation, into: Operation[] = []): Operation[] {
  into.push(operation)
  if (operation.kind !== 'txn') return into
  for (const inner of operation.success) flatten(inner, into)
  for (const inner of operation.failure) flatten(inner, into)
  return into
}

/** Each level takes at least one from `lengthMax`, which bounds the depth. */
function checkOperation(operation: Operation, lengthMax: number): MvccErrorCode | undefined {
  if (operation.kind !== 'txn') {
    if (operation.key === '') return 'empty-key'
    if (operation.kind !== 'put') return undefined
    if (operation.ignoreValue && operation.value.length > 0) return 'value-provided'
    return operation.ignoreLease && operation.lease ? 'lease-provided' : undefined
  }
  const { compare, success, failure } = operation
  const length = Math.max(compare.length, success.length, failure.length)
  if (length > lengthMax) return 'too-many-operations'
  let code: MvccErrorCode | undefined = compare.some(({ key }) => key === '') ? 'empty-key' : undefined
  for (const inner of success) code ??= checkOperation(inner, lengthMax - length)
  for (const inner of failure) code ??= checkOperation(inner, lengthMax - length)
  return code
}

type Writes = { readonly puts: ReadonlySet<ByteString>; readonly deletes: readonly KeyRange[] }

/**
 * The keys that a branch may write; undefined if it puts a key twice, or one that it deletes. Like etcd, this takes the
 * range end `\0` literally, and misses a delete in a later nested transaction. Such operations then run in order.
 */
function writesOf(branch: readonly Operation[]): Writes | undefined {
  const puts = new Set<ByteString>()
  const deletes: KeyRange[] = branch.filter((one) => one.kind === 'delete-range')
  const addPut = (put: ByteString): boolean => {
    if (puts.has(put)) return false
    puts.add(put)
    return !deletes.some(({ key, rangeEnd }) => (rangeEnd ? key <= put && put < rangeEnd : key === put))
  }
  for (const inner of branch) {
    if (inner.kind !== 'txn') continue
    const [success, failure] = [writesOf(inner.success), writesOf(inner.failure)]
    if (!success || !failure || ![...new Set([...success.puts, ...failure.puts])].every(addPut)) return undefined
    deletes.push(...success.deletes, ...failure.deletes)
  }
  return branch.every((one) => one.kind !== 'put' || addPut(one.key)) ? { puts, deletes } : undefined
}

const depthOf = (operation: Operation): number =>
  operation.kind === 'txn'
    ? 1 + [...operation.success, ...operation.failure].reduce((most, inner) => Math.max(most, depthOf(inner)), 0)
    : 0
