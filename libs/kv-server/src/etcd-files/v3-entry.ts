/**
 * Applies an entry of etcd's log to its backend. etcd commits the backend in batches, so after a crash the last
 * acknowledged writes are only in the log.
 */
import { etcdMethods } from '@cluster/etcd-api'
import { type MvccCommand, validateCommand } from '@cluster/kv-store'
import { isRoot } from '../auth/v3-state.ts'
import { toDeleteRange, toPut, toTxn } from '../v3/kv-codec.ts'
import { permits, rightsOf } from '../v3/permissions.ts'
import type { EtcdBackend } from './backend.ts'
import { bytesField, numberField, type ProtoMessage, readProtoMessage } from './protobuf.ts'

const { put, deleteRange, txn, compact, leaseGrant, leaseRevoke, alarm } = etcdMethods

/** The fields of `InternalRaftRequest` that change keys, leases or alarms. */
const commandDecoders: Readonly<Record<number, (bytes: Buffer) => MvccCommand | undefined>> = {
  4: (bytes) => toPut(put.request.decode(bytes)),
  5: (bytes) => toDeleteRange(deleteRange.request.decode(bytes)),
  6: (bytes) => toTxn(txn.request.decode(bytes)),
  7: (bytes) => ({ kind: 'compact', revision: compact.request.decode(bytes).revision }),
  8: (bytes) => {
    const { id, ttl } = leaseGrant.request.decode(bytes)
    return { kind: 'lease-grant', id, ttlSeconds: ttl }
  },
  9: (bytes) => ({ kind: 'lease-revoke', id: leaseRevoke.request.decode(bytes).id }),
  10: (bytes) => {
    const request = alarm.request.decode(bytes)
    if (request.action === 'GET' || (request.alarm !== 'NOSPACE' && request.alarm !== 'CORRUPT')) return undefined
    const action = request.action === 'ACTIVATE' ? 'activate' : 'deactivate'
    const type = request.alarm === 'NOSPACE' ? 'no-space' : 'corrupt'
    return { kind: 'alarm', action, alarm: { memberId: request.memberId.toString(16), type } }
  },
}
/** Those that change users, roles or the auth flag. */
const authChangeFields = [1000, 1011, 1100, 1101, 1103, 1104, 1105, 1200, 1201, 1203, 1204]
const headerField = 100

/** Whether an entry's request may change the v3 state. A request of v2 has the same field numbers, but no header. */
export function isV3Request(data: Uint8Array): boolean {
  const fields = [...(readProtoMessage(data)?.keys() ?? [])]
  return fields.includes(headerField) && fields.some((one) => one in commandDecoders || authChangeFields.includes(one))
}

/**
 * Applies a v3 request, unless etcd has refused it.
 *
 * @returns false for a change of users or roles, which is not replayed
 * @throws GrpcError if the request cannot be decoded
 */
export function replayV3Request(backend: EtcdBackend, data: Uint8Array): boolean {
  const request = readProtoMessage(data)
  if (authChangeFields.some((number) => request?.has(number))) return false
  for (const number of request?.keys() ?? []) {
    const command = commandDecoders[number]?.(Buffer.from(bytesField(request, number)))
    if (command === undefined || validateCommand(command, Number.MAX_SAFE_INTEGER) !== undefined) continue
    if (isAllowed(backend, command, readProtoMessage(bytesField(request, headerField))))
      backend.mvcc.apply(command, { timeMs: 0 })
  }
  return true
}

/** etcd checks the rights of these commands only when it applies them. A revocation without a user is an expiry. */
function isAllowed({ auth, mvcc }: EtcdBackend, command: MvccCommand, header: ProtoMessage | undefined): boolean {
  const name = Buffer.from(bytesField(header, 2)).toString()
  const isChecked =
    ['put', 'delete-range', 'txn'].includes(command.kind) || (command.kind === 'lease-revoke' && name !== '')
  if (auth.tokenKey === undefined || !isChecked) return true
  if (numberField(header, 3) < auth.revision) return false
  return isRoot(auth.users.get(name)) || permits(rightsOf(auth, name), command, mvcc.leases)
}
