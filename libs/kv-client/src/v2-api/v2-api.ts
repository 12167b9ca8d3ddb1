/** A typed client for etcd's whole v2 API, for tools like etcdctl that need more than the `Kv` port. */

import { createHttpClient } from '@cluster/http'
import { createHandle, type Handle } from '@cluster/prelude'
import * as v from 'valibot'
import { invalidEndpointHint, isSocketEndpoint, parseEndpointUrl } from '../endpoints.ts'
import { chooseServerOwnerPolicy, findLocalStoreEndpoint } from '../local-store.ts'
import { createV2Auth, type V2Auth } from './auth.ts'
import { V2ApiError } from './failure.ts'
import { parseBody, responseToV2ApiError, tryParseBody } from './json.ts'
import { createV2Keys, type V2AbortOptions, type V2Keys } from './keys.ts'
import { createV2Members, type V2Members } from './members.ts'
import { createV2RequestSender, type V2ApiOptions } from './requester.ts'

/** The result of a member's `/health`. `unclear` means that the body has no `health` field. */
export type V2Health =
  | { readonly kind: 'healthy' }
  | { readonly kind: 'unclear' }
  /** `reason` is set if the server gives one, as kvd and newer etcd releases do. */
  | { readonly kind: 'unhealthy'; readonly reason?: string }

/** A client of etcd's whole v2 API, from `createV2Api`, for administration tools. */
export type V2Api = Handle & {
  /** The endpoints in use. */
  readonly endpoints: () => readonly string[]
  /**
   * Replaces the endpoints with the client URLs that the members advertise. A client of a unix socket keeps it.
   * @throws V2ApiError `kv-client/no-published-endpoints`, or any error of a request
   */
  readonly sync: (options?: V2AbortOptions) => Promise<void>
  readonly keys: V2Keys
  readonly members: V2Members
  readonly auth: V2Auth
  /** kvd only: sets the cluster's shared TTL clock from its members' system clocks. Returns the change in ms. */
  readonly resetClock: (options?: V2AbortOptions) => Promise<number>
  /** Gets `/health` from one member. @throws HttpError if it does not answer */
  readonly health: (clientUrl: string, options?: V2AbortOptions) => Promise<V2Health>
  /** kvd only: gets from `/status` one member's ID, its problems, and whether it knows of a second cluster with its ID.
   * @throws HttpError if it is down */
  readonly status: (
    clientUrl: string,
    options?: V2AbortOptions,
  ) => Promise<{
    readonly memberId: string | undefined
    readonly problems: readonly string[]
    readonly isForked: boolean
  }>
}

/**
 * Creates a v2 API client. Connections open with the first request; `close` ends them. Requests fail
 * with `V2ApiError`.
 * @throws V2ApiError `kv-client/invalid-endpoint`
 */
export function createV2Api(options: V2ApiOptions): V2Api {
  const local = options.usesLocalStore === true ? findLocalStoreEndpoint() : undefined
  const endpoints =
    local === undefined
      ? options.endpoints.map((one) => (isSocketEndpoint(one) ? one : normalizeEndpoint(one)))
      : [local]
  if (endpoints.length === 0) throw invalidEndpoint('no endpoint of the store was given')
  const client = createHttpClient({ ...options, serverOwners: chooseServerOwnerPolicy(options) })
  const requester = createV2RequestSender(client, { ...options, endpoints })
  const members = createV2Members(requester)
  // A server must not direct this client to other sockets of its machine.
  const memberAt = (clientUrl: string) => (endpoints.includes(clientUrl) ? clientUrl : normalizeEndpoint(clientUrl))
  return {
    endpoints: requester.endpoints,
    sync: async (options) => {
      if (endpoints.some(isSocketEndpoint)) return
      const advertised = (await members.list(options)).flatMap(({ clientUrls }) => clientUrls)
      const published = advertised.filter((url) => !isSocketEndpoint(url))
      if (advertised.length === 0) {
        throw new V2ApiError('kv-client/no-published-endpoints', 'no member publishes an address for clients', {
          hint: 'start the members with --advertise-client-urls, or do not ask for the members (kvctl --no-sync)',
        })
      }

      if (published.length > 0) requester.replaceEndpoints([...new Set(published.map(normalizeEndpoint))])
    },
    keys: createV2Keys(requester),
    members,
    auth: createV2Auth(requester),
    resetClock: async ({ signal } = {}) => {
      const answer = await requester.send({ method: 'POST', target: '/clock/reset', signal })
      if (answer.status !== 200) throw responseToV2ApiError(answer)
      return parseBody(v.object({ movedMs: v.number() }), answer.text).movedMs
    },
    health: async (clientUrl, { signal } = {}) => {
      const { text } = await requester.getFrom(memberAt(clientUrl), '/health', signal)
      const { health, reason } = tryParseBody(healthSchema, text) ?? {}
      if (health === 'true' || health === true) return { kind: 'healthy' }
      if (health === undefined) return { kind: 'unclear' }
      return { kind: 'unhealthy', ...(reason ? { reason } : {}) }
    },
    status: async (clientUrl, { signal } = {}) => {
      const { text } = await requester.getFrom(memberAt(clientUrl), '/status', signal)
      const { member, problems = [], isForked = false } = tryParseBody(statusSchema, text) ?? {}
      return { memberId: member, problems, isForked }
    },
    ...createHandle(client.close),
  }
}

const healthSchema = v.object({ health: v.optional(v.unknown()), reason: v.fallback(v.string(), '') })
const statusSchema = v.object({
  member: v.optional(v.string()),
  problems: v.array(v.string()),
  isForked: v.optional(v.boolean()),
})

/** Validates an endpoint, which may have a path, and removes its trailing slashes. */
function normalizeEndpoint(endpoint: string): string {
  parseEndpointUrl(endpoint, invalidEndpoint)
  return endpoint.replace(/\/+$/, '')
}

const invalidEndpoint = (message: string): V2ApiError =>
  new V2ApiError('kv-client/invalid-endpoint', message, { hint: invalidEndpointHint })
