/** Random calls of the KV service, and the checks of their answers. */
import {
  type CompareInit,
  type EtcdErrorName,
  type EtcdRequestInit,
  etcdMethods,
  type RequestOp,
  type RequestOpInit,
  type ResponseOp,
  type TxnRequestInit,
} from '@cluster/etcd-api'
import { type SimulationEnvironment, violated } from '@cluster/testing/internal/sim'
import type { CallOptions, V3Endpoint } from './endpoint.ts'
import type { Range } from './model.ts'

export const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')

const keys = ['a1', 'a2', 'a3', 'b1', 'b2', 'b3'].map(bytes)
const allKeys = { key: bytes('\0'), rangeEnd: bytes('\0') }
/** These leave out the keys of leases and locks. */
const deletable: readonly Range[] = [
  { key: bytes('a'), rangeEnd: bytes('b') },
  { key: bytes('a2'), rangeEnd: bytes('b2') },
  { key: bytes('b1') },
]
export const ranges: readonly Range[] = [allKeys, { key: bytes('b2'), rangeEnd: bytes('\0') }, ...deletable]

export class KvCalls {
  readonly #world: SimulationEnvironment
  #writes = 0

  constructor(world: SimulationEnvironment) {
    this.#world = world
  }

  /** Sends a random operation. Some clients give up early. */
  async operate(endpoint: V3Endpoint): Promise<void> {
    const world = this.#world
    const timeoutMs = world.chance(0.05) ? 1_500 * world.random.next() ** 2 : undefined
    await send(endpoint, this.#draw(endpoint), { timeoutMs })
  }

  /** A put of a value that no other put has. */
  put(key = this.#world.pick(keys), lease = 0n): RequestOpInit {
    const world = this.#world
    const value = Buffer.alloc(4 + (world.chance(0.04) ? Math.floor(600 * world.random.next()) : 0))
    value.writeUInt32BE(++this.#writes)
    return { requestPut: { key, value, lease, prevKv: world.chance(0.7) } }
  }

  #draw(endpoint: V3Endpoint): RequestOpInit {
    const world = this.#world
    const { leases } = endpoint.history.mvcc
    const luck = world.random.next()
    if (luck < 0.25) return this.put()
    if (luck < 0.33) return this.put(undefined, [...leases.keys()].at(world.pick([-1, -2, -4])))
    if (luck < 0.4) return this.#drawDelete(world.pick([{ key: world.pick(keys) }, ...deletable]))
    if (luck < 0.65) {
      const { revision, compactRevision } = endpoint.replica.v3.store
      const older = Math.max(
        1,
        world.pick([revision + 1, revision - 1, revision - 3, compactRevision, compactRevision - 1]),
      )
      return { requestRange: { ...this.#drawRange(endpoint), revision: world.chance(0.35) ? older : 0 } }
    }
    if (luck < 0.77) {
      const drawReads = (): RequestOpInit[] =>
        Array.from({ length: world.pick([1, 2]) }, () => ({ requestRange: this.#drawRange(endpoint) }))
      return { requestTxn: { compare: this.#drawCompares(endpoint), success: drawReads(), failure: drawReads() } }
    }
    return { requestTxn: this.#drawTxn(endpoint, keys) }
  }

  #drawDelete(range: Range): RequestOpInit {
    return { requestDeleteRange: { ...range, prevKv: this.#world.chance(0.7) } }
  }

  #drawRange({ history }: V3Endpoint): EtcdRequestInit<'range'> {
    const world = this.#world
    const recent = Math.max(1, history.mvcc.revision - world.pick([1, 5]))
    const sortTarget = world.pick(['KEY', 'VERSION', 'CREATE', 'MOD', 'VALUE'] as const)
    const filter = world.pick(['minModRevision', 'maxModRevision', 'minCreateRevision', 'maxCreateRevision'])
    return {
      ...world.pick(ranges),
      limit: world.pick([0, 2]),
      serializable: world.chance(0.2),
      keysOnly: world.chance(0.1),
      countOnly: world.chance(0.1),
      ...(world.chance(0.3) && { sortTarget, sortOrder: world.pick(['ASCEND', 'DESCEND'] as const) }),
      ...(world.chance(0.2) && { [filter]: recent }),
    }
  }

  /** The operands are those of a current key, so that about half of the comparisons hold. */
  #drawCompares({ history: { mvcc } }: V3Endpoint): CompareInit[] {
    const world = this.#world
    return Array.from({ length: world.pick([0, 1, 1, 2]) }, () => {
      const range = world.chance(0.2) ? world.pick(deletable) : { key: world.pick(keys) }
      const kv = mvcc.keysAt(mvcc.revision).get(String(world.chance(0.7) ? range.key : world.pick(keys)))
      const operand = world.pick<CompareInit>([
        { target: 'VERSION', version: kv?.version },
        { target: 'CREATE', createRevision: kv?.createRevision },
        { target: 'MOD', modRevision: kv?.modRevision },
        { target: 'VALUE', value: kv?.value },
        { target: 'LEASE', lease: kv?.lease },
      ])
      return { ...range, ...operand, result: world.pick(['EQUAL', 'EQUAL', 'NOT_EQUAL', 'LESS', 'GREATER'] as const) }
    })
  }

  /** Each branch writes each of `free` at most once. */
  #drawTxn(endpoint: V3Endpoint, free: readonly Buffer[]): TxnRequestInit {
    const world = this.#world
    const drawBranch = (): RequestOpInit[] => {
      const own = free.filter(() => world.chance(0.35))
      const rest = free.filter((key) => !own.includes(key))
      return [
        ...own.map((key) => (world.chance(0.8) ? this.put(key) : this.#drawDelete({ key }))),
        ...(world.chance(0.15) ? [{ requestTxn: this.#drawTxn(endpoint, rest) }] : []),
        ...(world.chance(0.4) ? [{ requestRange: this.#drawRange(endpoint) }] : []),
      ]
    }
    return { compare: this.#drawCompares(endpoint), success: drawBranch(), failure: drawBranch() }
  }
}

/** Sends an operation as a call of its own, and checks the answer. Resolves with its refusal, if it has one. */
export async function send(
  endpoint: V3Endpoint,
  init: RequestOpInit,
  options: CallOptions = {},
): Promise<EtcdErrorName | 'unknown' | 'done'> {
  const { name, world, history, replica } = endpoint
  const [{ mvcc }, { store }] = [history, replica.v3]
  const operation = withDefaults(init)
  const { requestRange, requestPut } = operation
  const what = `${Object.keys(init)} at ${name}`
  const isSerializable = isSerializableRead(operation)
  const began = isSerializable ? store.revision : mvcc.endedAt
  const [{ compactRevision }, sentAtMs] = [store, world.timeline.nowMs]
  const lease = mvcc.leases.get(requestPut?.lease ?? 0n)
  const refusals: EtcdErrorName[] = [...(options.refusals ?? [])]
  if (requestRange?.revision) refusals.push('compacted', 'futureRevision')
  if (requestPut?.lease) refusals.push('leaseNotFound')
  const response = await dispatch(endpoint, isSerializable ? 'call' : 'read', operation, { ...options, refusals })
  const revision = requestRange?.revision || Number.NaN
  const isWrong =
    typeof response === 'object'
      ? revision < compactRevision
      : (response === 'compacted' && revision >= store.compactRevision) ||
        (response === 'futureRevision' && revision <= began)
  if (isWrong) violated('revisions are readable from the compacted one on', `${what} for ${revision} gave ${response}`)
  if (typeof response === 'object' || response === 'leaseNotFound')
    lease?.reported(what, response !== 'leaseNotFound', sentAtMs, world.timeline.nowMs)
  if (typeof response === 'object') mvcc.ended(what, operation, began, response)
  else if (response !== 'unknown' && requestPut) mvcc.refused(requestPut)
  return typeof response === 'object' ? 'done' : response
}

async function dispatch(
  endpoint: V3Endpoint,
  how: 'call' | 'read',
  { requestRange, requestPut, requestDeleteRange, requestTxn = { compare: [], success: [], failure: [] } }: RequestOp,
  options: CallOptions,
): Promise<Partial<ResponseOp> | EtcdErrorName | 'unknown'> {
  const wrap = <Response>(answer: Response | EtcdErrorName | 'unknown', field: keyof ResponseOp) =>
    typeof answer === 'string' ? (answer as EtcdErrorName | 'unknown') : { [field]: answer }
  if (requestRange) return wrap(await endpoint[how]('range', requestRange, options), 'responseRange')
  if (requestPut) return wrap(await endpoint.call('put', requestPut, options), 'responsePut')
  if (requestDeleteRange)
    return wrap(await endpoint.call('deleteRange', requestDeleteRange, options), 'responseDeleteRange')
  return wrap(await endpoint[how]('txn', requestTxn, options), 'responseTxn')
}

function withDefaults(init: RequestOpInit): RequestOp {
  const { encode, decode } = etcdMethods.txn.request
  return (
    decode(Buffer.from(encode({ success: [init] }))).success[0] ?? violated('the simulation is sound', 'no request')
  )
}

/** A transaction accepts stale data only if all its operations are ranges that do. */
const isSerializableRead = ({ requestRange, requestTxn }: RequestOp): boolean =>
  requestTxn === undefined
    ? requestRange?.serializable === true
    : [...requestTxn.success, ...requestTxn.failure].every((one) => one.requestRange?.serializable)

/** Compacts up to a revision that the checker knows. */
export async function compact(endpoint: V3Endpoint): Promise<void> {
  const { name, world, history, replica } = endpoint
  const revision = Math.max(1, history.mvcc.revision - world.pick([0, 1, 8]))
  const request = { revision, physical: world.chance(0.3) }
  const answer = await endpoint.call('compact', request, { refusals: ['compacted'] })
  if ((typeof answer === 'object' || answer === 'compacted') && replica.v3.store.compactRevision < revision)
    violated('a confirmed compaction has happened', `${name} still has revisions before ${revision}`)
}
