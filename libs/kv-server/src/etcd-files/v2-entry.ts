/**
 * Translates a log entry of a real etcd (2.x to 3.5) into our commands for the v2 tree. Changes to v3 keys are ignored.
 * Pure.
 *
 * @see docs/rules/etcd-v2.md §1.5, §1.6, §2.1
 */
import { cleanGoPath } from '@cluster/go-text'
import type { CompareCondition, DeadlineMs, StoreCommand } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import { bigintField, bytesField, numberField, type ProtoMessage, readProtoMessage } from './protobuf.ts'

export type EtcdEntry = {
  readonly index: number
  readonly term: number
  /** Raft's entry type: 0 is a request, 1 a membership change. */
  readonly type: number
  readonly data: Uint8Array
}

/** Returns an entry's commands in order, or `undefined` if its bytes are not an etcd entry. */
export function toV2Commands({ type, data }: EtcdEntry): readonly StoreCommand[] | undefined {
  if (data.length === 0) return []
  const message = readProtoMessage(data)
  if (message === undefined) return undefined
  if (type === 1) return memberChange(message)
  // Since 3.0, a v2 request may be wrapped in the InternalRaftRequest that also carries v3 requests.
  const method = textOf(bytesField(message, 2))
  if (/^[A-Z]+$/.test(method)) return requestOf(message, method)
  const inner = message.has(2) ? readProtoMessage(bytesField(message, 2)) : undefined
  if (inner !== undefined) return requestOf(inner, textOf(bytesField(inner, 2)))
  // etcd 3.5 has its own requests for the cluster version and for a member's attributes.
  if (message.has(1300)) return [set('/0/version')]
  return message.has(1301) ? [set('/0/members/attributes')] : []
}

const textOf = (bytes: Uint8Array): ByteString =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')

const plainFile = { isDirectory: false, deadlineMs: undefined, isRefresh: false }
const set = (path: ByteString): StoreCommand => ({ kind: 'set', path, value: '', ...plainFile })

/** etcd keeps its members in the v2 tree, so a membership change advances the tree's index. */
function memberChange(change: ProtoMessage): readonly StoreCommand[] {
  const path = `/0/members/${bigintField(change, 3).toString(16)}`
  const raftAttributes = { path: `${path}/raftAttributes`, value: '{}', deadlineMs: undefined }
  const create = { kind: 'create', isDirectory: false } as const
  switch (numberField(change, 2)) {
    case 1:
      return [
        { kind: 'delete', path, isDirectory: true, isRecursive: true },
        { ...create, ...raftAttributes, path: path.replace('/members/', '/removed_members/') },
      ]
    case 2:
      return [{ kind: 'update', ...raftAttributes, isRefresh: false }]
    default:
      return [{ ...create, ...raftAttributes }]
  }
}

function requestOf(request: ProtoMessage, method: string): readonly StoreCommand[] {
  const path = cleaned(textOf(bytesField(request, 3)))
  const value = textOf(bytesField(request, 4))
  const isDirectory = bigintField(request, 5) === 1n
  const compare = compareOf(request)
  const isRefresh = bigintField(request, 17) === 1n
  const expiresNs = BigInt.asIntN(64, bigintField(request, 9))
  const newDeadline = expiresNs < earliestNs ? undefined : msOf(expiresNs)
  const changedDeadline = expiresNs === 0n ? undefined : msOf(expiresNs)
  switch (method) {
    case 'POST':
      return [{ kind: 'create-in-order', path, value, isDirectory, deadlineMs: newDeadline }]
    case 'PUT':
      if (request.has(8) && bigintField(request, 8) === 0n) {
        return [{ kind: 'create', path, value, isDirectory, deadlineMs: newDeadline }]
      }
      if (compare !== undefined) {
        return [{ kind: 'compare-and-swap', path, value, compare, deadlineMs: changedDeadline, isRefresh }]
      }
      if (request.has(8)) return [{ kind: 'update', path, value, deadlineMs: changedDeadline, isRefresh }]
      return [{ kind: 'set', path, value, isDirectory, deadlineMs: newDeadline, isRefresh }]
    case 'DELETE':
      if (compare !== undefined) return [{ kind: 'compare-and-delete', path, compare }]
      return [{ kind: 'delete', path, isDirectory, isRecursive: bigintField(request, 12) === 1n }]
    case 'SYNC':
      return [{ kind: 'sync', timeMs: msOf(BigInt.asIntN(64, bigintField(request, 15))) }]
    default:
      // QGET is a quorum read, which changes nothing.
      return []
  }
}

/** Normalizes a path as etcd's store does. etcd's own requests for users and roles end in a slash. */
function cleaned(path: ByteString): ByteString {
  const key = cleanGoPath(path)
  return key.length > 1 && key.endsWith('/') ? key.slice(0, -1) : key
}

function compareOf(request: ProtoMessage): CompareCondition | undefined {
  const value = textOf(bytesField(request, 6))
  const index = bigintField(request, 7)
  if (value === '' && index === 0n) return undefined
  return {
    value: value === '' ? undefined : value,
    index: index === 0n ? undefined : index > BigInt(Number.MAX_SAFE_INTEGER) ? index : Number(index),
  }
}

/** 2000-01-01. etcd treats a new key with an earlier expiry as permanent. */
const earliestNs = 946_684_800_000_000_000n

const msOf = (ns: bigint): NonNullable<DeadlineMs> => Number(ns / 1_000_000n) + Number(ns % 1_000_000n) / 1e6
