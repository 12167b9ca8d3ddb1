/** The Cluster service (docs/rules/etcd-v3.md §8). The replica checks each change; this file translates its refusals. */
import { type EtcdErrorName, etcdError } from '@cluster/etcd-api'
import { GrpcError, type ServerCall } from '@cluster/grpc'
import { type ByteString, byteStringOf, decodeUtf8ByteString } from '@cluster/prelude'
import type {
  ChangeRefusalReason,
  MemberChangeError,
  MembershipChange,
  ProposalFailure,
} from '@cluster/replica/internal'
import { deriveAddedMemberId, isManualLearner, type Member, readMembers } from '../membership.ts'
import { parseMemberUrls } from '../v2/go-url.ts'
import { Caller, type Service, toWireId, type V3Context } from './context.ts'
import { toGrpcError } from './errors.ts'

const methodOfChange = {
  add: 'memberAdd',
  remove: 'memberRemove',
  update: 'memberUpdate',
  promote: 'memberPromote',
} as const

export function createClusterService({ replica, header, linearize, authorizeWrite }: V3Context): Service {
  const isLearner = (id: string): boolean => !replica.status.voters.includes(id)
  const toWire = ({ id, name, peerUrls, clientUrls }: Member) => ({
    id: toWireId(id),
    name: decodeUtf8ByteString(name),
    peerUrls: peerUrls.map(decodeUtf8ByteString),
    clientUrls: clientUrls.map(decodeUtf8ByteString),
    isLearner: isLearner(id),
  })
  const list = () => ({ header: header(0), members: readMembers(replica.store).map(toWire) })

  const change = async (requested: MembershipChange, call: ServerCall) => {
    await authorizeWrite(call, { kind: 'method', name: methodOfChange[requested.kind] })
    await replica.changeMembers(requested, { caller: Caller.afterWait(call) }).catch(rethrowAsGrpcError)
    return list()
  }

  return {
    memberList: async ({ linearizable }) => {
      if (linearizable) await linearize()
      return list()
    },
    memberAdd: async (request, call) => {
      const peerUrls = parsePeerUrls(request.peerUrls)
      const id = deriveAddedMemberId(replica.store, peerUrls, replica.nowMs())
      if (request.isLearner) {
        await linearize()
        const members = readMembers(replica.store)
        const isUrlTaken = members.some((member) => member.peerUrls.some((url) => peerUrls.includes(url)))
        const hasLearner = members.some((member) => isLearner(member.id) && isManualLearner(replica.store, member.id))
        if (hasLearner && !isUrlTaken) throw etcdError('tooManyLearners')
      }
      const role = request.isLearner ? { isPromotedManually: true } : { votesAtOnce: true }
      const response = await change({ kind: 'add', id, peerUrls, ...role }, call)
      return { ...response, member: toWire({ id, name: '', peerUrls, clientUrls: [] }) }
    },
    memberRemove: ({ id }, call) => change({ kind: 'remove', id: id.toString(16) }, call),
    memberUpdate: ({ id, peerUrls }, call) =>
      change({ kind: 'update', id: id.toString(16), peerUrls: parsePeerUrls(peerUrls) }, call),
    memberPromote: async ({ id }, call) => {
      await linearize()
      return change({ kind: 'promote', id: id.toString(16) }, call)
    },
  }
}

function parsePeerUrls(texts: readonly string[]): readonly ByteString[] {
  const urls = parseMemberUrls(texts.map(byteStringOf))
  if (!urls.ok) throw etcdError('memberBadUrls')
  return urls.value
}

/** Undefined: etcd has no such refusal, so the client gets our own message. */
const refusals: Readonly<Record<ChangeRefusalReason, EtcdErrorName | undefined>> = {
  'id-removed': 'memberNotFound',
  'id-exists': 'memberExists',
  'id-unknown': 'memberNotFound',
  'url-exists': 'peerUrlExists',
  standalone: undefined,
  'last-voter': 'memberNotEnoughStarted',
  'not-learner': 'memberNotLearner',
  'learner-not-ready': 'learnerNotReady',
  'too-few-started': 'memberNotEnoughStarted',
  'too-few-answer': 'unhealthy',
}

/** This file may be in another bundle than the replica, so errors are recognised by their fields, not their class. */
function rethrowAsGrpcError(error: MemberChangeError | (Error & { readonly failure?: ProposalFailure })): never {
  if (!('reason' in error)) throw toGrpcError({ kind: 'failed', failure: error.failure ?? 'timeout' })
  const name = refusals[error.reason]
  throw name === undefined
    ? new GrpcError('grpc/failed-precondition', `${error.message}: ${error.hint}`)
    : etcdError(name)
}
