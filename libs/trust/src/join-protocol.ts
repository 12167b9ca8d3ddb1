/** The JSON of `POST /join`, shared by the server and the client. */
import * as v from 'valibot'

export const joinPath = '/join'

const filled = v.pipe(v.string(), v.nonEmpty())

export const joinRequestSchema = v.object({
  machine: v.pipe(v.string(), v.regex(/^[0-9a-f]{32}$/)),
  // A missing secret or request counts as a wrong one, so that the attempt is audited.
  secret: v.fallback(v.string(), ''),
  /** A certificate request in PEM. */
  request: v.fallback(v.string(), ''),
})

export const joinResponseSchema = v.object({
  certificate: filled,
  authorities: filled,
  revoked: filled,
  /** The address that the request came from. The certificate is issued for it. */
  address: filled,
  /** The client URLs of the store. */
  store: v.tupleWithRest([filled], v.string()),
})

export type JoinRequest = Readonly<v.InferOutput<typeof joinRequestSchema>>

/** A new machine's credentials as PEM, its address as the cluster sees it, and the URLs of the store. */
export type JoinResponse = Readonly<v.InferOutput<typeof joinResponseSchema>>
