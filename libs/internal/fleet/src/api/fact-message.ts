/** Renders the facts in replies. */

import { describeInstanceFailure, type UpdateFailure } from '@cluster/rollout'
import { type ClusterView, machineNamer } from '../registry/cluster-view.ts'
import { sanitizeLine } from '../registry/stored-value.ts'

/** A fact with its sentence as `message`. With `view`, the sentence shows machines by host name. */
export const described = <Fact extends object>(
  fact: Fact,
  describe: (fact: NoInfer<Fact>, nameOf?: (id: string) => string) => string,
  view?: ClusterView,
) => ({ ...fact, message: sanitizeLine(describe(fact, view && machineNamer(view))) })

/** The API form of an instance's failure. */
export const toFailure = (failure: UpdateFailure | undefined) =>
  failure && { ...failure, reason: described(failure.reason, describeInstanceFailure) }
