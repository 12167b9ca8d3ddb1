/** Why a view could not read its data, for a person who did not make the request. */
import { isFleetApiError } from '@cluster/fleet-api'
import { describeError } from '@cluster/prelude'
import type { Cluster } from './cluster.ts'
import { toSentences } from './text.ts'

/** Whether fleetd answers and cannot use its store. Until it has given the store up, it says so in an HTTP 500. */
export const isStoreAway = (error: unknown): boolean =>
  isFleetApiError(error) && (error.code === 'fleet-api/unavailable' || error.answer?.code?.startsWith('kv/') === true)

/** Sentences with fleetd's own message in place of the method, path and status, and with machines by name. */
export function describeReadError(error: unknown, cluster: Pick<Cluster, 'withLabels'> | undefined): readonly string[] {
  // The view `connection` has the reasons.
  if (isStoreAway(error)) return ['This cannot be read while the store is unavailable.']
  const answer = isFleetApiError(error) ? error.answer : undefined
  const [first = '', ...others] = describeError(error)
  return toSentences([answer?.message || first, ...others]).map((line) => cluster?.withLabels(line) ?? line)
}
