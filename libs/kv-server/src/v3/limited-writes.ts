/**
 * Runs the v3 writes of clients that the embedding program limits (`ClientAccessFilter`). The filter decides as for v2. A
 * lease stands for the TTL of its keys: it belongs to the client that granted it, renewing it refreshes each key, and
 * revoking it deletes each key. docs/security.md lists the rules and numbers.
 */
import type { StoreRequest } from '@cluster/auth'
import { etcdError, isEtcdError } from '@cluster/etcd-api'
import { GrpcError, type ServerCall } from '@cluster/grpc'
import type { HttpPeer } from '@cluster/http'
import {
  encodedSizeMax,
  growthBytesOf,
  isReadOnly,
  type Lease,
  type LeaseId,
  type MvccCommand,
  type MvccResult,
  type Operation,
  type PutRequest,
} from '@cluster/kv-store/v3'
import { type ByteString, byteStringOf } from '@cluster/prelude'
import { createKeyedSerialQueue } from '@cluster/prelude/internal'
import type { ClientAccessFilter, StoreReader } from '../auth/gate.ts'
import { Caller, type V3Context } from './context.ts'
import { toGrpcError } from './errors.ts'
import { type SingleWrite, singleWriteOf, toGateWrite } from './gate.ts'
import { readKey } from './store-reader.ts'
import { createWriteBudget } from './write-budget.ts'

/** Leases with keys are bounded by the quota on keys. */
export const emptyLeasesMax = 64
/** Limited clients cannot fill the store beyond this part of its quota, so they never raise the NOSPACE alarm. */
const quotaShare = 0.5
/** What a write costs apart from its bytes. With them, it is more than the memory that the write takes. */
const requestOverheadBytes = 256
/** A lease may have thousands of keys, so a flood of renewals must not check them each time. */
const renewalVerdictMs = 1000

/** One call of a limited client. */
type Client = {
  readonly name: ByteString
  readonly call: ServerCall
  readonly limits: NonNullable<ReturnType<ClientAccessFilter>>
}
type Grant = Extract<MvccCommand, { readonly kind: 'lease-grant' }>

/** Returns a context whose `submit` and `authorize` also apply the gate to writes. Other clients pass straight through. */
export function withLimitedWrites(context: V3Context, gate: ClientAccessFilter, reader: StoreReader): V3Context {
  const { store, mvcc, monotonicMs } = context
  const takeFromBudget = createWriteBudget()
  const renewals = new WeakMap<Lease, { readonly untilMs: number; readonly refusal: GrpcError | undefined }>()
  /** The grants of one client run one after the other. */
  const enqueueGrant = createKeyedSerialQueue()

  function clientOf(call: ServerCall): Client | undefined {
    const { peer } = call
    const limits = peer && gate({ peer, method: 'POST' })
    return peer && limits && { name: nameOf(peer), call, limits }
  }

  function charge({ name }: Client, bytes: number): void {
    if (!takeFromBudget(name, bytes, monotonicMs())) throw exhausted('this client has used up its budget for writes')
  }

  const propose = ({ call }: Client, command: MvccCommand): Promise<MvccResult> =>
    new Promise((resolve, reject) => {
      const growthBytes = growthBytesOf(command)
      if (growthBytes > 0 && store.sizeInUseBytes + growthBytes > quotaShare * mvcc.quotaBytes)
        throw exhausted('the store has no room for this client until its history is compacted')
      mvcc.submit(
        command,
        (outcome) =>
          outcome.kind === 'refused' || outcome.kind === 'failed' ? reject(toGrpcError(outcome)) : resolve(outcome),
        Caller.afterWait(call),
      )
    })

  function ownLease({ name }: Client, id: LeaseId): Lease {
    const lease = store.leases.get(id)
    if (lease === undefined) throw etcdError('leaseNotFound')
    if (lease.owner !== name) throw denied('the lease belongs to another client')
    return lease
  }

  /** The refusal of the first key of a lease on which the client may not do this. */
  function checkKeys({ limits }: Client, lease: Lease, action: 'refresh' | 'delete'): GrpcError | undefined {
    for (const key of lease.keys) {
      const current = readKey(store, key)
      const write: SingleWrite['write'] =
        action === 'delete'
          ? { kind: 'delete-range', key }
          : { kind: 'put', key, value: new Uint8Array(), ignoreValue: true }
      // A key that another client has written meanwhile is no longer on the lease, so the action is conditional.
      const verdict = limits(
        toGateWrite({ write, compare: [unchanged(key, current)] }, current, lease.ttlSeconds),
        reader,
      )
      if (typeof verdict === 'string') return denied(verdict)
    }
    return undefined
  }

  function authorizeRenewal(client: Client, id: LeaseId): void {
    // The answer for a lease that does not exist is a TTL of 0.
    if (!store.leases.has(id)) return
    const lease = ownLease(client, id)
    let verdict = renewals.get(lease)
    if (verdict === undefined || verdict.untilMs <= monotonicMs()) {
      verdict = { refusal: checkKeys(client, lease, 'refresh'), untilMs: monotonicMs() + renewalVerdictMs }
      renewals.set(lease, verdict)
    }
    if (verdict.refusal !== undefined) throw verdict.refusal
  }

  function revoke(client: Client, id: LeaseId): Promise<MvccResult> {
    const lease = ownLease(client, id)
    charge(
      client,
      [...lease.keys].reduce((sum, key) => sum + encodedSizeMax({ kind: 'delete-range', key }), 0),
    )
    const refusal = checkKeys(client, lease, 'delete')
    if (refusal !== undefined) throw refusal
    return propose(client, { kind: 'lease-revoke', id })
  }

  /**
   * Makes room by revoking the client's oldest empty leases. Refusing the grant instead would lock out a daemon that
   * restarts often, because each run leaves a lease behind. Grants take turns, so that each counts those before it.
   */
  function grant(client: Client, command: Grant): Promise<MvccResult> {
    const { name } = client
    const run = async (): Promise<MvccResult> => {
      const empty: Lease[] = []
      for (const lease of store.leases.values()) if (lease.owner === name && lease.keys.size === 0) empty.push(lease)
      for (const { id, keys } of empty.slice(0, 1 - emptyLeasesMax)) {
        if (keys.size > 0) continue
        await propose(client, { kind: 'lease-revoke', id }).catch((error: unknown) => {
          if (!isEtcdError(error, 'leaseNotFound')) throw error
        })
      }
      return propose(client, { ...command, owner: name })
    }
    return enqueueGrant(name, run)
  }

  /** The write is applied only if the key and the lease are still as the gate saw them. Otherwise it is decided again. */
  async function writeKey(client: Client, operation: Operation): Promise<MvccResult> {
    const single = singleWriteOf(operation)
    if (single === undefined) throw etcdError('permissionDenied')
    const { write } = single
    for (;;) {
      const current = readKey(store, write.key)
      // A refresh is small, but the history gets another copy of the value.
      if (write.kind === 'put' && write.ignoreValue) charge(client, current?.value.length ?? 0)
      const leaseId = write.kind !== 'put' ? 0n : write.ignoreLease ? current?.lease : write.lease
      const ttlSeconds = leaseId ? ownLease(client, leaseId).ttlSeconds : undefined
      const value = decide(client, toGateWrite(single, current, ttlSeconds))
      const decided = write.kind === 'put' ? amend(write, value, ttlSeconds) : write
      const inner: Operation =
        operation.kind === 'txn'
          ? { ...operation, success: operation.success.map((one) => (one === write ? decided : one)) }
          : decided
      const compare = [unchanged(write.key, current)]
      const outer = await propose(client, { kind: 'txn', compare, success: [inner], failure: [] })
      const [result] = outer.kind === 'txn' ? outer.responses : []
      if (result !== undefined) return result
      charge(client, requestOverheadBytes + encodedSizeMax(operation))
    }
  }

  /** Returns the value to store instead, if there is one. */
  function decide({ limits }: Client, request: StoreRequest): ByteString | undefined {
    const verdict = limits(request, reader)
    if (typeof verdict === 'string') throw denied(verdict)
    return verdict?.value
  }

  async function submit(client: Client, command: MvccCommand): Promise<MvccResult> {
    charge(client, requestOverheadBytes + encodedSizeMax(command))
    // The lease may have been granted through another member.
    await context.linearize()
    context.authorize(client.call, command)
    if (command.kind === 'lease-grant') return grant(client, command)
    if (command.kind === 'lease-revoke') return revoke(client, command.id)
    if (command.kind === 'txn' || 'key' in command) return writeKey(client, command)
    throw etcdError('permissionDenied')
  }

  return {
    ...context,
    authorize(call, request) {
      context.authorize(call, request)
      if (request.kind !== 'lease-renew') return
      const client = clientOf(call)
      if (client !== undefined) for (const id of request.ids) authorizeRenewal(client, id)
    },
    submit(command, call) {
      const client = clientOf(call)
      if (client === undefined || isReadOnly(command)) return context.submit(command, call)
      // The result has the kind of the command.
      return submit(client, command) as ReturnType<typeof context.submit<typeof command>>
    },
  }
}

/** Identifies a client across connections and members, and across renewals of its certificate. */
function nameOf(peer: HttpPeer): ByteString {
  if (peer.kind !== 'tcp') return peer.kind
  const { role, commonName } = peer.certificate ?? {}
  return byteStringOf(
    role ? `${role.role} ${role.holder}` : commonName ? `name ${commonName}` : `address ${peer.address}`,
  )
}

const unchanged = (key: ByteString, current: { readonly modRevision: number } | undefined) =>
  ({ key, target: 'mod', result: 'equal', operand: current?.modRevision ?? 0 }) as const

/** As in v2, a refresh keeps the stored value even if the gate returns another. */
const amend = (put: PutRequest, value: ByteString | undefined, leaseTtlSeconds: number | undefined): PutRequest => ({
  ...put,
  leaseTtlSeconds,
  value: value === undefined || put.ignoreValue ? put.value : Buffer.from(value, 'latin1'),
})

/** Clients recognize these errors by etcd's text, which comes first. */
function denied(reason: string): GrpcError {
  const details = `etcdserver: permission denied: ${reason}`
  return new GrpcError('grpc/permission-denied', details, { details })
}

function exhausted(reason: string): GrpcError {
  const details = `etcdserver: too many requests: ${reason}`
  return new GrpcError('grpc/resource-exhausted', details, { details })
}
