/**
 * The Lock and Election services (docs/rules/etcd-v3.md, 59 to 62). As in etcd they are the client library's recipes, run
 * by the server with the caller's rights: each candidate puts a key below the name, and the oldest key wins.
 */
import {
  createEtcdApi,
  type EtcdApi,
  type EtcdRequest,
  type EtcdRequestInit,
  etcdError,
  type KeyValue,
  prefixRangeEnd,
  type ResponseHeader,
  type WatchEvent,
} from '@cluster/etcd-api'
import { type CallOptions, createLocalChannel, GrpcError, type MethodHandler, type ServerCall } from '@cluster/grpc'
import type { Service, V3Context } from './context.ts'

/** The lease of a candidate that brings none. Nothing renews it. */
const defaultTtlSeconds = 60

/** The store's API on behalf of one caller. */
type Session = { readonly api: EtcdApi; readonly signal: AbortSignal }

type Candidate = { readonly key: Buffer; readonly rev: number; readonly lease: bigint }
type LeaderKey = NonNullable<EtcdRequest<'resign'>['leader']>

export function createConcurrencyService(
  { access }: V3Context,
  findHandler: (path: string) => MethodHandler | undefined,
): Service {
  /** Runs a recipe. etcd reports all its errors with the status `unknown`, and their own text. */
  const run = async <Result>(call: ServerCall, recipe: (session: Session) => Promise<Result>): Promise<Result> => {
    try {
      const channel = createLocalChannel(findHandler, call.peer, (name) => {
        // Showing the token for the outer call extends it, so it does not expire while a candidate waits.
        if (name === 'token') access.check(call, { kind: 'method', name: 'range' })
        return call.metadata(name)
      })
      return await recipe({ api: createEtcdApi(channel), signal: call.signal })
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error
      const details = error.details || error.message
      throw new GrpcError('grpc/unknown', details, { details })
    }
  }
  return {
    lock: ({ name, lease }, call) =>
      run(call, async (session) => {
        const { candidate } = await enqueue(session, name, lease, Buffer.alloc(0))
        return { header: await waitForTurn(session, name, candidate), key: candidate.key }
      }),
    unlock: ({ key }, call) => run(call, ({ api, signal }) => api.deleteRange({ key }, { signal })),
    campaign: ({ name, lease, value }, call) =>
      run(call, async (session) => {
        const { candidate, header, previous } = await enqueue(session, name, lease, value)
        if (previous !== undefined && Buffer.compare(previous.value, value) !== 0)
          await proclaim(session, candidate, value)
        await waitForTurn(session, name, candidate)
        return { header, leader: { name, ...candidate } }
      }),
    proclaim: ({ leader, value }, call) => run(call, (session) => proclaim(session, required(leader), value)),
    resign: ({ leader }, call) => run(call, ({ api, signal }) => resign(api, required(leader), { signal })),
    leader: ({ name }, call) =>
      run(call, async (session) => {
        const { header, kv } = await readLeader(session, name)
        if (kv === undefined) throw etcdError('electionNoLeader')
        return { header, kv }
      }),
    observe: (stream) =>
      run(stream, async (session) => {
        for await (const { name } of stream.requests) {
          for await (const leader of observe(session, name)) if (!stream.send(leader)) await stream.drained()
        }
      }),
  }
}

function required(leader: LeaderKey | undefined): LeaderKey {
  if (leader === undefined) throw etcdError('missingLeaderKey')
  return leader
}

function candidatesOf(name: Uint8Array): { readonly key: Buffer; readonly rangeEnd: Buffer } {
  const key = Buffer.concat([name, Buffer.from('/')])
  return { key, rangeEnd: prefixRangeEnd(key) }
}

const isCreatedAt = (key: Uint8Array, createRevision: number) => [{ key, target: 'CREATE', createRevision }] as const

/** Puts the caller's key, unless it is there already. */
async function enqueue({ api, signal }: Session, name: Uint8Array, givenLease: bigint, value: Uint8Array) {
  const lease = givenLease === 0n ? (await api.leaseGrant({ ttl: defaultTtlSeconds })).id : givenLease
  const key = Buffer.concat([name, Buffer.from(`/${lease.toString(16)}`)])
  // Without the signal: the outcome must be known, so that the key of a caller that has left can be deleted.
  const { header, responses } = await api.txn({
    compare: isCreatedAt(key, 0),
    success: [{ requestPut: { key, value, lease } }],
    failure: [{ requestRange: { key } }],
  })
  const previous = responses[0]?.responseRange?.kvs[0]
  // The client may have repeated its call at another member, and hold the lock with this key.
  if (previous !== undefined) signal.throwIfAborted()
  const candidate: Candidate = { key, rev: previous?.createRevision ?? header?.revision ?? 0, lease }
  return { candidate, header, previous }
}

/** Waits until all older candidates are gone. If the wait fails or is cancelled, the candidate's key is deleted. */
async function waitForTurn(
  session: Session,
  name: Uint8Array,
  candidate: Candidate,
): Promise<ResponseHeader | undefined> {
  const { api, signal } = session
  const older = {
    ...candidatesOf(name),
    sortTarget: 'CREATE',
    sortOrder: 'DESCEND',
    limit: 1,
    maxCreateRevision: candidate.rev - 1,
  } as const
  try {
    for (;;) {
      // One transaction, so that a candidate whose lease has ended is never told that it has won.
      const { header, succeeded, responses } = await api.txn(
        { compare: isCreatedAt(candidate.key, candidate.rev), success: [{ requestRange: older }] },
        { signal },
      )
      if (!succeeded) throw etcdError('sessionExpired')
      const predecessor = responses[0]?.responseRange?.kvs[0]
      if (predecessor === undefined) return header
      for await (const _ of watchAfter(session, header, { key: predecessor.key, filters: ['NOPUT'] })) break
    }
  } catch (error) {
    // If this fails too, the key ends with its lease.
    await resign(api, candidate).catch(() => undefined)
    throw error
  }
}

async function proclaim({ api, signal }: Session, { key, rev, lease }: Omit<LeaderKey, 'name'>, value: Uint8Array) {
  // Revision 0 would match a key that does not exist.
  if (rev <= 0) throw etcdError('electionNotLeader')
  const { header, succeeded } = await api.txn(
    { compare: isCreatedAt(key, rev), success: [{ requestPut: { key, value, lease } }] },
    { signal },
  )
  if (!succeeded) throw etcdError('electionNotLeader')
  return { header }
}

const resign = (api: EtcdApi, { key, rev }: Omit<LeaderKey, 'name'>, options?: CallOptions) =>
  api.txn({ compare: isCreatedAt(key, rev), success: [{ requestDeleteRange: { key } }] }, options)

type Leader = { readonly header: ResponseHeader | undefined; readonly kv: KeyValue | undefined }

async function readLeader({ api, signal }: Session, name: Uint8Array): Promise<Leader> {
  const { header, kvs } = await api.range(
    { ...candidatesOf(name), sortTarget: 'CREATE', sortOrder: 'ASCEND', limit: 1 },
    { signal },
  )
  return { header, kv: kvs[0] }
}

/** Yields the current leader, and then each new value or leader. */
async function* observe(session: Session, name: Uint8Array): AsyncGenerator<Leader> {
  for (;;) {
    let leader = await readLeader(session, name)
    if (leader.kv === undefined) {
      for await (const first of watchAfter(session, leader.header, { ...candidatesOf(name), filters: ['NODELETE'] })) {
        leader = first
        break
      }
    }
    if (leader.kv === undefined) continue
    yield leader
    for await (const change of watchAfter(session, leader.header, { key: leader.kv.key })) {
      if (change.type === 'DELETE') break
      yield change
    }
  }
}

/** Yields the events after a header's revision, each with a header of its own revision. Ends if they are compacted. */
async function* watchAfter(
  { api, signal }: Session,
  after: ResponseHeader | undefined,
  watcher: NonNullable<EtcdRequestInit<'watch'>['createRequest']>,
): AsyncGenerator<Leader & Pick<WatchEvent, 'type'>> {
  const stream = await api.watch({ signal })
  stream.send({ createRequest: { ...watcher, startRevision: (after?.revision ?? 0) + 1 } })
  for await (const { header, events, canceled, compactRevision, cancelReason } of stream) {
    if (compactRevision !== 0) return
    if (canceled) throw new GrpcError('grpc/unknown', cancelReason)
    for (const { type, kv } of events)
      yield { type, kv, header: header && { ...header, revision: kv?.modRevision ?? 0 } }
  }
}
