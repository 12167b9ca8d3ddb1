/** Why a view could not read its data, for a person who did not make the request. */
import { isFleetApiError } from '@cluster/fleet-api/browser'
import { describeError } from '@cluster/prelude'
import type { Cluster } from './cluster.ts'
import { toSentence } from './text.ts'

/** Sentences with fleetd's own message in place of the method, path and status, and with machines by name. */
export function describeReadError(error: unknown, cluster: Pick<Cluster, 'withLabels'> | undefined): readonly string[] {
  const { code, answer } = isFleetApiError(error) ? error : { code: undefined, answer: undefined }
  // The view `connection` has the reasons.
  if (code === 'fleet-api/unavailable') return ['This cannot be read while the store is away.']
  const [first = '', ...others] = describeError(error)
  return [answer?.message || first, ...others]
    .flatMap((text) => text.split('\n'))
    .filter(Boolean)
    .map((line) => cluster?.withLabels(toSentence(line)) ?? toSentence(line))
}
