/**
 * Turns the fields of a keys request into what to do: read, watch, or a command for the log. Pure. The order of the
 * checks and the text of each refusal are part of the protocol (docs/rules/etcd-v2.md §1.4, §1.5).
 */
import { parseGoBoolean } from '@cluster/go-text'
import {
  type CompareCondition,
  type DeadlineMs,
  type StoreCommand,
  type StorePath,
  type TtlOverflowRule,
  ttlToDeadlineMs,
} from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import type { ApiErrorCode, KeysRequestError } from './errors.ts'
import type { KeysFormFields } from './form.ts'

/** The methods that `/v2/keys` knows. */
export type KeysMethod = 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE'

export type KeysRequest =
  | { readonly kind: 'read'; readonly isRecursive: boolean; readonly isSorted: boolean }
  | {
      readonly kind: 'watch'
      readonly isRecursive: boolean
      readonly isStream: boolean
      /** `batch=true`, which etcd ignores: a long poll returns all available events instead of only the first. */
      readonly isBatch: boolean
      /** `prevNode=false`, which etcd ignores: an event that writes a value leaves out the value before it. */
      readonly omitsPrevious: boolean
      /** The first index to watch; 0 watches only future events. */
      readonly fromIndex: number
    }
  | {
      readonly kind: 'propose'
      readonly command: StoreCommand
      /** The `recursive` field, which affects the permission check of every method. */
      readonly isRecursive: boolean
      /** The TTL of a write with `lease=true`, which etcd ignores: the client asks for renewals in the leader's memory. */
      readonly leaseSeconds?: number
    }
  | KeysRequestError

const refuse = (code: ApiErrorCode, cause: string): KeysRequestError => ({ kind: 'refused', code, cause })

const booleanFields = ['recursive', 'sorted', 'wait', 'dir', 'quorum', 'stream'] as const

/** The members' shared clock, and the offset that converts it to calendar time. */
type StoreTime = { readonly nowMs: number; readonly offsetMs: number }

/**
 * Validates the form fields of a `/v2/keys` request, and converts them to a read, a watch or a command to propose.
 * @param time the cluster's current time, from which a TTL counts
 */
export function parseKeysRequest(
  method: KeysMethod,
  path: StorePath,
  form: KeysFormFields,
  time: StoreTime,
): KeysRequest {
  const prevIndex = indexOf(form.prevIndex)
  if (prevIndex === undefined) return refuse(203, 'invalid value for "prevIndex"')
  const waitIndex = indexOf(form.waitIndex)
  if (waitIndex === undefined) return refuse(203, 'invalid value for "waitIndex"')
  for (const name of booleanFields) {
    if (isTrue(form[name]) === undefined) return refuse(209, `invalid value for "${name}"`)
  }
  const isWait = isTrue(form.wait) === true
  if (isWait && method !== 'GET') return refuse(209, '"wait" can only be used with GET requests')
  if (form.prevValue === '') return refuse(201, '"prevValue" cannot be empty')
  const ttl = form.ttl === undefined || form.ttl === '' ? undefined : parseUint64(form.ttl)
  if (ttl === undefined && form.ttl !== undefined && form.ttl !== '') return refuse(202, 'invalid value for "ttl"')
  if (isTrue(form.prevExist) === undefined) return refuse(209, 'invalid value for prevExist')
  const isRefresh = isTrue(form.refresh)
  if (isRefresh === undefined) return refuse(209, 'invalid value for refresh')
  if (isRefresh && form.value !== undefined && form.value !== '')
    return refuse(211, 'A value was provided on a refresh')
  if (isRefresh && ttl === undefined) return refuse(212, 'No TTL value set')

  const isRecursive = isTrue(form.recursive) === true
  const isSorted = isTrue(form.sorted) === true
  if (method === 'GET' && isTrue(form.quorum) === true) {
    return { kind: 'propose', isRecursive, command: { kind: 'get', path, isRecursive, isSorted } }
  }
  if (isWait) {
    const [isStream, isBatch] = [isTrue(form.stream) === true, isTrue(form.batch) === true]
    const omitsPrevious = form.prevNode === 'false'
    return { kind: 'watch', isRecursive, isStream, isBatch, omitsPrevious, fromIndex: watchable(waitIndex) }
  }
  if (method === 'GET' || method === 'HEAD') return { kind: 'read', isRecursive, isSorted }

  const write: Write = { path, form, ttl, time, isRefresh, compare: compareOf(form.prevValue, prevIndex) }
  const command = method === 'PUT' ? putOf(write) : method === 'POST' ? postOf(write) : deleteOf(write)
  if (form.lease !== 'true' || ttl === undefined) return { kind: 'propose', isRecursive, command }
  return { kind: 'propose', isRecursive, command, leaseSeconds: Number(ttl) }
}

type Write = {
  readonly path: StorePath
  readonly form: KeysFormFields
  readonly ttl: bigint | undefined
  readonly time: StoreTime
  readonly isRefresh: boolean
  /** The `prevValue` and `prevIndex` conditions; undefined if there are none. */
  readonly compare: CompareCondition | undefined
}

function compareOf(value: ByteString | undefined, index: number | bigint): CompareCondition | undefined {
  if (value === undefined && index === 0) return undefined
  return { value, index: index === 0 ? undefined : index }
}

function putOf({ path, form, ttl, time, isRefresh, compare }: Write): StoreCommand {
  const value = form.value ?? ''
  const isDirectory = isTrue(form.dir) === true
  if (form.prevExist !== undefined && isTrue(form.prevExist) === false) {
    return { kind: 'create', path, value, isDirectory, deadlineMs: deadlineAfter(ttl, time, 'create') }
  }
  if (compare !== undefined) {
    return { kind: 'compare-and-swap', path, value, compare, deadlineMs: deadlineAfter(ttl, time, 'update'), isRefresh }
  }
  if (form.prevExist !== undefined) {
    return { kind: 'update', path, value, deadlineMs: deadlineAfter(ttl, time, 'update'), isRefresh }
  }
  return { kind: 'set', path, value, isDirectory, deadlineMs: deadlineAfter(ttl, time, 'create'), isRefresh }
}

const postOf = ({ path, form, ttl, time }: Write): StoreCommand => ({
  kind: 'create-in-order',
  path,
  value: form.value ?? '',
  isDirectory: isTrue(form.dir) === true,
  deadlineMs: deadlineAfter(ttl, time, 'create'),
})

function deleteOf({ path, form, compare }: Write): StoreCommand {
  if (compare !== undefined) return { kind: 'compare-and-delete', path, compare }
  return { kind: 'delete', path, isDirectory: isTrue(form.dir) === true, isRecursive: isTrue(form.recursive) === true }
}

/** Converts a TTL to a deadline on the members' shared clock. etcd's overflow rules are applied in calendar time. */
function deadlineAfter(ttl: bigint | undefined, { nowMs, offsetMs }: StoreTime, rule: TtlOverflowRule): DeadlineMs {
  const calendarMs = ttl === undefined ? undefined : ttlToDeadlineMs(ttl, nowMs + offsetMs, rule)
  return calendarMs === undefined ? undefined : calendarMs - offsetMs
}

/** Parses a boolean field as Go does. Absent is false, and an invalid text gives undefined. */
const isTrue = (text: ByteString | undefined): boolean | undefined =>
  text === undefined ? false : parseGoBoolean(text)

const uint64Max = 18_446_744_073_709_551_615n

/** An unsigned 64-bit decimal number; undefined: it is not one. */
function parseUint64(text: ByteString): bigint | undefined {
  if (!/^[0-9]+$/.test(text)) return undefined
  const digits = shortest(text)
  if (digits.length > 20) return undefined
  const value = BigInt(digits)
  return value > uint64Max ? undefined : value
}

/** Strips leading zeros. */
const shortest = (digits: string): string => digits.replace(/^0+(?=.)/, '')

/** Parses an index field: 0 if absent, undefined if invalid, and a bigint if it is beyond the safe integers. */
function indexOf(text: ByteString | undefined): number | bigint | undefined {
  if (text === undefined) return 0
  const value = parseUint64(text)
  if (value === undefined) return undefined
  return value > Number.MAX_SAFE_INTEGER ? value : Number(value)
}

/** Clamps a watch's `waitIndex` to the largest safe integer, which no event's index ever exceeds. */
const watchable = (index: number | bigint): number => (typeof index === 'bigint' ? Number.MAX_SAFE_INTEGER : index)
