/**
 * Runs operations. A transaction first evaluates all its comparisons, nested ones too, then checks the operations that
 * they have chosen, and only then changes anything. So it never has to be undone.
 */
import {
  type Compare,
  type DeleteRangeRequest,
  type MvccErrorCode,
  type MvccRefusal,
  type Operation,
  type OperationResult,
  type PutRequest,
  refuse,
  type TxnRequest,
} from './command.ts'
import { compareBytes, type KeyValueFields, memoizeWithoutValue, withoutValue } from './key-value.ts'
import { readRange, readsMaxOf } from './range.ts'
import type { State } from './state.ts'
import { flatten, growthBytesOf } from './validate.ts'

type Single = Exclude<Operation, TxnRequest>
/** An operation whose comparisons are decided. */
type Step = Single | { readonly kind: 'txn'; readonly succeeded: boolean; readonly steps: readonly Step[] }

// These three limits are evaluated when an entry is applied, so they are part of the format (docs/formats/mvcc.md).
// If one changed, members of different versions would disagree about a transaction, and their states would diverge.

/** A transaction may read this many keys, or twice the store's. Every member runs it, and must survive it. */
const txnReadsMax = 1_000_000
/** Low enough that a transaction of 128 ranges may read at any revision. */
const ageChargeMax = 5000
/** Comparing this many bytes of values takes about as long as reading a key. */
const bytesPerRead = 256

export function runOperation(state: State, operation: Operation): OperationResult | MvccRefusal {
  if (operation.kind === 'txn' && readsTooMuch(state, operation)) return refuse('too-many-operations')
  const chosen: Single[] = []
  const step = decide(state, operation, chosen)
  const code = operation.kind === 'txn' ? checkChosen(state, chosen) : checkAlone(state, operation)
  if (code !== undefined) return refuse(code)
  return run(state, step, state.revision + 1, chosen.length > 1 ? memoizeWithoutValue() : withoutValue)
}

/** Whether a revision can be read. */
export const checkRevision = (state: State, revision: number): MvccErrorCode | undefined =>
  revision > state.revision ? 'future-revision' : revision < state.compactRevision ? 'compacted' : undefined

function readsTooMuch(state: State, txn: TxnRequest): boolean {
  const parts = flatten(txn)
  let left = Math.max(txnReadsMax, 2 * state.index.size)
  let putBytes: number | undefined
  for (const part of parts) {
    if (part.kind === 'txn') {
      for (const compare of part.compare) {
        const readsPerKey = compare.target === 'value' ? Math.ceil((compare.operand.length + 1) / bytesPerRead) : 1
        if (compare.rangeEnd) left -= state.count(compare, state.revision) * readsPerKey
      }
    } else if (part.kind === 'range' && part.rangeEnd) {
      const revision = part.revision && !checkRevision(state, part.revision) ? part.revision : state.revision
      const count = state.count(part, revision)
      // The transaction's own puts may add a key each.
      left -= Math.min(readsMaxOf(part), count + parts.length)
      // Counting at an older revision visits the keys that have come or gone since, whatever the limit.
      const age = Math.min(state.revision - revision, ageChargeMax)
      if (age > 0) left -= count + state.count(part, state.revision) + age
      if (part.sortTarget === 'value' && !part.countOnly) {
        // A sort may compare every byte. Deletes and puts of the transaction can bring any key within the limit.
        putBytes ??= growthBytesOf(txn)
        left -= putBytes / bytesPerRead
        state.walk(part, revision, (_, version) => {
          left -= 1 + state.table.encodedOf(version).length / bytesPerRead
          return left >= 0
        })
      }
    }
    if (left < 0) return true
  }
  return false
}

function decide(state: State, operation: Operation, chosen: Single[]): Step {
  if (operation.kind !== 'txn') {
    chosen.push(operation)
    return operation
  }
  const succeeded = operation.compare.every((compare) => holds(state, compare))
  const steps = (succeeded ? operation.success : operation.failure).map((inner) => decide(state, inner, chosen))
  return { kind: 'txn', succeeded, steps }
}

function holds(state: State, compare: Compare): boolean {
  let result: boolean | undefined
  state.walk(compare, state.revision, (_, version) => {
    result = holdsFor(state.fieldsOf(version), compare)
    return result
  })
  return result ?? (compare.target !== 'value' && holdsFor(state.fieldsOf(0), compare))
}

function holdsFor(fields: KeyValueFields, compare: Compare): boolean {
  const order = orderOf(fields, compare)
  if (order === 0) return compare.result === 'equal'
  return compare.result === 'not-equal' || compare.result === (order > 0 ? 'greater' : 'less')
}

function orderOf(fields: KeyValueFields, compare: Compare): number {
  switch (compare.target) {
    case 'version':
      return fields.version - compare.operand
    case 'create':
      return fields.createRevision - compare.operand
    case 'mod':
      return fields.modRevision - compare.operand
    case 'value':
      return compareBytes(fields.value, compare.operand)
    case 'lease':
      return Number(fields.lease - compare.operand)
    default:
      return compare satisfies never
  }
}

function checkAlone(state: State, operation: Single): MvccErrorCode | undefined {
  if (operation.kind === 'put') return checkLease(state, operation) ?? checkExists(state, operation)
  const revision = operation.kind === 'range' ? (operation.revision ?? 0) : 0
  return revision > 0 ? checkRevision(state, revision) : undefined
}

/** In a transaction, etcd checks in another order than outside, and does not exempt negative revisions. */
function checkChosen(state: State, chosen: readonly Single[]): MvccErrorCode | undefined {
  let code: MvccErrorCode | undefined
  for (const one of chosen) if (one.kind === 'put') code ??= checkExists(state, one) ?? checkLease(state, one)
  for (const one of chosen) if (one.kind === 'range' && one.revision) code ??= checkRevision(state, one.revision)
  return code
}

const checkLease = (state: State, { lease }: PutRequest): MvccErrorCode | undefined =>
  !lease || state.leases.has(lease) ? undefined : 'lease-not-found'

const checkExists = (state: State, put: PutRequest): MvccErrorCode | undefined =>
  (put.ignoreValue || put.ignoreLease) && state.get(put.key) === 0 ? 'key-not-found' : undefined

/** @param revision that of the changes */
function run(state: State, step: Step, revision: number, dropValue: typeof withoutValue): OperationResult {
  switch (step.kind) {
    case 'range':
      return readRange(state, step, dropValue)
    case 'put':
      return put(state, step, revision)
    case 'delete-range':
      return deleteRange(state, step, revision)
    case 'txn': {
      const responses = step.steps.map((inner) => run(state, inner, revision, dropValue))
      return { kind: 'txn', revision: state.revision, succeeded: step.succeeded, responses }
    }
    default:
      return step satisfies never
  }
}

function put(state: State, request: PutRequest, revision: number): OperationResult {
  const current = state.get(request.key)
  const before = state.fieldsOf(current)
  state.write(request.key, {
    createRevision: before.createRevision || revision,
    modRevision: revision,
    version: before.version + 1,
    value: request.ignoreValue ? before.value : request.value,
    lease: request.ignoreLease ? before.lease : (request.lease ?? 0n),
  })
  return { kind: 'put', revision, prevKv: request.prevKv && current !== 0 ? state.table.encodedOf(current) : undefined }
}

function deleteRange(state: State, request: DeleteRangeRequest, revision: number): OperationResult {
  const sizeBefore = state.index.size
  const prevKvs: Uint8Array[] = []
  state.walk(request, revision, (key, version) => {
    if (request.prevKv) prevKvs.push(state.table.encodedOf(version))
    state.delete(key, revision)
    return true
  })
  return { kind: 'delete-range', revision: state.revision, deleted: sizeBefore - state.index.size, prevKvs }
}
