/**
 * The fingerprints of the CAs that a cluster has had, oldest first. A restore can bring back an earlier CA, and the history
 * tells that cluster from a foreign one when an operator pastes a token. No machine trusts a CA because it is listed here.
 */
import * as v from 'valibot'

const lengthMax = 64

/** A history that is malformed counts as empty. */
export const caHistorySchema = v.fallback(
  v.pipe(v.array(v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/))), v.maxLength(lengthMax)),
  [],
)

/** Joins histories without repeats, and drops the oldest entries beyond the limit. */
export const mergeCaHistories = (...histories: readonly (readonly string[])[]): string[] =>
  [...new Set(histories.flat())].slice(-lengthMax)
