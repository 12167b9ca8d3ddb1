/**
 * The allowed differences from etcd, with reasons. Unused entries are reported, so that the lists stay short.
 */
import { compareAnswers } from './compare.ts'
import type { Answer, DifferentialRequest } from './request.ts'
import type { V3Request } from './v3/generate.ts'
import { renderMessage, type V3Answer } from './v3/request.ts'
import { withoutTies } from './v3/ties.ts'

type V2Exchange = {
  readonly request: DifferentialRequest
  readonly ours: Answer
  readonly theirs: Answer
  /** The tolerance for TTLs. */
  readonly slackSeconds: number
  /** Whether the episode has given a role an empty pattern. */
  readonly hasEmptyPattern: boolean
}
type V3Exchange = { readonly request: V3Request; readonly ours: V3Answer; readonly theirs: V3Answer }

export type AllowedDifference<Exchange = V2Exchange> = {
  readonly name: string
  readonly reason: string
  readonly applies: (seen: Exchange) => boolean
}

/** From the v2 API of etcd 3.4. kvd matches etcd 2.3 (docs/rules/etcd-v2.md §9 lists what 3.4 changed). */
export const allowedDifferences: readonly AllowedDifference[] = [
  {
    name: 'etcd panics on empty names and patterns',
    reason: 'an empty pattern in a role, or an empty user name, makes etcd cut the connection; we refuse or ignore it',
    // Another pattern may grant the request, and then we answer it like any other.
    applies: ({ request, ours, theirs, hasEmptyPattern }) =>
      theirs.status === 0 &&
      (ours.status === 401 ||
        ours.status === 404 ||
        (hasEmptyPattern && request.path.startsWith('/v2/keys') && ours.status >= 200 && ours.status < 500)),
  },
  {
    name: 'the node of an expired directory',
    reason: 'etcd 3.4 gives it `dir`; etcd 2.3 and we give that only to `prevNode`',
    applies: ({ ours, theirs, slackSeconds }) => {
      const body = theirs.body.replace(/^(\{"action":"expire","node":\{"key":"(?:[^"\\]|\\.)*"),"dir":true/gm, '$1')
      return compareAnswers(ours, { ...theirs, body }, slackSeconds).length === 0
    },
  },
]

/** From the v3 API of etcd 3.5. Each has a row in docs/compatibility/etcd-v3.md. */
export const allowedV3Differences: readonly AllowedDifference<V3Exchange>[] = [
  {
    name: 'the order of ties in a sorted range',
    reason: "Go's sort is not stable for more than 12 keys; we keep ties in key order",
    applies: ({ request, ours, theirs }) =>
      renderMessage(withoutTies(request, ours)) === renderMessage(withoutTies(request, theirs)),
  },
  {
    name: 'which of two mistakes in a transaction is reported',
    reason: 'we find an empty operation while decoding, and so before an earlier mistake',
    applies: ({ request: { method, body }, ours, theirs }) =>
      method === 'txn' &&
      /[[,]\{\}/.test(renderMessage(body)) &&
      ours['details'] === 'etcdserver: key not found' &&
      theirs.code === ours.code,
  },
  {
    name: 'unknown enum values',
    reason: 'etcd ignores an unknown sort order or comparison; we refuse it',
    applies: ({ request: { method, body }, ours }) =>
      ours.code === 'grpc/invalid-argument' &&
      ((method === 'range' && typeof body.sortOrder === 'number') ||
        (method === 'txn' && typeof body.compare?.[0]?.result === 'number')),
  },
]
