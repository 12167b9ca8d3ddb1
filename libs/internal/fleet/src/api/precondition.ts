/** `If-Match` and `If-None-Match` on a unit, an extension of fleet's API. Its entity tag is its hash. RFC 9110 §13.1. */
import { getHeader, type HttpHeaders } from '@cluster/http'
import { hashOptions, shortHash } from '@cluster/unit-file/internal'
import type { ClusterView } from '../registry/cluster-view.ts'
import { type ErrorReply, errorReply } from './reply.ts'

export const isConditional = (headers: HttpHeaders): boolean =>
  (getHeader(headers, 'If-Match') ?? getHeader(headers, 'If-None-Match')) !== undefined

/**
 * The 412 reply, if a condition of the request does not hold.
 *
 * @param stored the view of the unit; `undefined` if it does not exist
 * @param isApplied the unit is as the request asks, perhaps because the client has sent it twice: `If-Match` then holds
 */
export function checkPrecondition(
  headers: HttpHeaders,
  name: string,
  stored: ClusterView | undefined,
  isApplied: boolean,
): ErrorReply | undefined {
  const [ifMatch, ifNoneMatch] = [getHeader(headers, 'If-Match'), getHeader(headers, 'If-None-Match')]
  const unit = stored?.units.get(name)
  // Lists have no hash, so clients compute it from the options. A text that another program has stored may have another.
  const hashes = unit !== undefined && isConditional(headers) ? [unit.hash, hashOptions(unit.options)] : []
  const isNamedBy = (header: string): boolean =>
    stored !== undefined &&
    header
      .split(',')
      .map((tag) => tag.trim().replace(/^"(.*)"$/, '$1'))
      .some((tag) => tag === '*' || hashes.includes(tag))
  if (ifNoneMatch !== undefined && isNamedBy(ifNoneMatch))
    return errorReply(412, `${name} exists already, so nothing was written; see "fleetctl cat ${name}"`)
  if (ifMatch === undefined || isApplied || isNamedBy(ifMatch)) return undefined
  return stored === undefined
    ? errorReply(412, `${name} no longer exists, so nothing was written`)
    : changedReply(name, unit?.hash)
}

/** The 412 reply for a unit that another client has written. */
export const changedReply = (name: string, hash?: string): ErrorReply =>
  errorReply(
    412,
    `${name} was changed by someone else${hash === undefined ? '' : ` (now ${shortHash(hash)})`}, so nothing was written; see "fleetctl cat ${name}", then try again`,
  )
