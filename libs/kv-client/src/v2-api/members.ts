/**
 * The v2 members API: list, add, update and remove members.
 * @see docs/rules/etcd-v2.md §3.1
 */
import * as v from 'valibot'
import { optionalArray, optionalString, parseBody, plainRefusal } from './json.ts'
import type { V2Signal } from './keys.ts'
import type { Requester, V2Response } from './requester.ts'
import { escapePath } from './target.ts'

export type V2Member = {
  /** Hexadecimal, without leading zeros. */
  readonly id: string
  /** Empty until the member has started. */
  readonly name: string
  readonly peerUrls: readonly string[]
  readonly clientUrls: readonly string[]
}

export type V2Members = {
  readonly list: (options?: V2Signal) => Promise<readonly V2Member[]>
  readonly leader: (options?: V2Signal) => Promise<V2Member>
  /** kvd adds the member as a learner and promotes it when it has caught up. etcd makes it a voter at once. */
  readonly add: (peerUrls: readonly string[], options?: V2Signal) => Promise<V2Member>
  readonly update: (id: string, peerUrls: readonly string[], options?: V2Signal) => Promise<void>
  readonly remove: (id: string, options?: V2Signal) => Promise<void>
}

const memberSchema = v.pipe(
  v.object({
    id: optionalString,
    name: optionalString,
    peerURLs: optionalArray(v.string()),
    clientURLs: optionalArray(v.string()),
  }),
  v.transform(
    ({ id, name, peerURLs, clientURLs }): V2Member => ({ id, name, peerUrls: peerURLs, clientUrls: clientURLs }),
  ),
)

/** Parses the body of `GET /v2/members`. @throws V2ApiError `kv-client/not-etcd` */
export const parseMembers = (text: string): readonly V2Member[] =>
  parseBody(v.object({ members: optionalArray(memberSchema) }), text).members

/** The members API over a requester. All methods throw `V2ApiError`. */
export function createV2Members(requester: Requester): V2Members {
  const body = (peerUrls: readonly string[]) => {
    const text = JSON.stringify({ peerURLs: peerUrls })
    return { type: 'json', text, shown: text } as const
  }
  return {
    list: async ({ signal } = {}) => {
      const answer = await requester.send({ method: 'GET', target: '/v2/members', signal })
      return parseMembers(expect(answer, 200).text)
    },
    leader: async ({ signal } = {}) => {
      const answer = await requester.send({ method: 'GET', target: '/v2/members/leader', signal })
      return parseBody(memberSchema, expect(answer, 200).text)
    },
    add: async (peerUrls, { signal } = {}) => {
      const call = {
        method: 'POST',
        target: '/v2/members?learner=true',
        body: body(peerUrls),
        isOnce: true,
        signal,
      } as const
      return parseBody(memberSchema, expect(await requester.send(call), 201).text)
    },
    update: async (id, peerUrls, { signal } = {}) => {
      const target = `/v2/members/${escapePath(id)}`
      expect(await requester.send({ method: 'PUT', target, body: body(peerUrls), signal }), 204)
    },
    remove: async (id, { signal } = {}) => {
      const target = `/v2/members/${escapePath(id)}`
      expect(await requester.send({ method: 'DELETE', target, isOnce: true, signal }), 204)
    },
  }
}

function expect(answer: V2Response, wanted: number): V2Response {
  if (answer.status === wanted) return answer
  throw plainRefusal(answer)
}
