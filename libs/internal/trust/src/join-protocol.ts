/** The JSON of `POST /join/check`, `/join/preview` and `/join`, shared by the server and the client. */
import * as v from 'valibot'
import { caHistorySchema } from './ca-history.ts'
import { etcdCredentialsSchema } from './etcd-access.ts'

export const joinPath = '/join'
export const checkPath = '/join/check'
export const previewPath = '/join/preview'

/** The status with which the server asks for a new key. */
export const keyRefusedStatus = 410

const filled = v.pipe(v.string(), v.nonEmpty())
const port = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535))

export const checkRequestSchema = v.object({
  secret: v.fallback(v.string(), ''),
  /** The ports on which the server is to call back. Only a member's token gets that. */
  ports: v.pipe(v.array(port), v.maxLength(3)),
})

const memberSchema = v.object({
  id: v.string(),
  /** The machine ID; empty until the member has started. */
  name: v.string(),
  peerUrl: filled,
  clientUrl: v.optional(filled),
  isUp: v.boolean(),
})

export const checkResponseSchema = v.object({
  /** The address that the request came from. */
  address: filled,
  /** The ports that the server could not connect to, each with the reason. */
  blocked: v.array(v.object({ port, reason: v.string() })),
  members: v.array(memberSchema),
  nowMs: v.number(),
  /** The cluster is moving to this store, so it expects machines that still use another. */
  isMigrating: v.optional(v.boolean()),
  caHistory: caHistorySchema,
})

export const joinRequestSchema = v.object({
  machine: v.pipe(v.string(), v.regex(/^[0-9a-f]{32}$/)),
  hostName: v.fallback(v.optional(v.pipe(v.string(), v.regex(/^[\w.-]{1,253}$/))), undefined),
  /** Absent if a machine of the cluster asks for a certificate for its new address. */
  secret: v.optional(v.string()),
  /** A certificate request in PEM. A missing one counts as a wrong one, so that the attempt is audited. */
  request: v.fallback(v.string(), ''),
})

export const joinResponseSchema = v.object({
  /** The machine's ID in the cluster, which the token may have chosen. */
  machine: filled,
  certificate: filled,
  authorities: filled,
  revoked: filled,
  /** The address that the request came from. The certificate is issued for it. */
  address: filled,
  members: v.array(memberSchema),
  caHistory: caHistorySchema,
  /** Present if the store is in an etcd. */
  etcdServers: v.optional(v.array(filled)),
  /** Only for the holder of a member's token. */
  etcdCredentials: v.optional(etcdCredentialsSchema),
})

export const previewResponseSchema = v.pick(joinResponseSchema, ['machine', 'address', 'members', 'etcdServers'])

/** A member of the store, as a joining machine sees it. */
export type JoinMember = Readonly<v.InferOutput<typeof memberSchema>>
/**
 * A member's answer to `checkJoinNetwork`: this machine's address as the member sees it, the ports that it could not
 * reach, the members, its wall time in ms, and the fingerprints of the CAs that the cluster has had.
 */
export type JoinCheck = Readonly<v.InferOutput<typeof checkResponseSchema>>
/**
 * The body of a request to join: the machine's ID and host name, the token's secret, and a certificate request in PEM.
 */
export type JoinRequest = Readonly<v.InferOutput<typeof joinRequestSchema>>

/** A new machine's ID and credentials, its address as the cluster sees it, and the members of the store. */
export type JoinResponse = Readonly<v.InferOutput<typeof joinResponseSchema>>

/** What a `JoinResponse` would say, without the credentials. */
export type JoinPreview = Readonly<v.InferOutput<typeof previewResponseSchema>>
