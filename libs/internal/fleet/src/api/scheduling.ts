/** The inputs of a prediction besides units and machines. A watch, `GET scheduling` and `POST what-if` share them. */
import type { ClusterView } from '../registry/cluster-view.ts'
import { toBrakeStatus } from './brake.ts'
import type { ApiContext, DaemonFacts } from './context.ts'
import { readStoreMembership } from './store.ts'

export type SchedulingContext = Pick<ApiContext, 'version' | 'policy' | 'brakePolicy' | 'unconfirmedMachines'>

export const toScheduling = (context: SchedulingContext, view: ClusterView) => ({
  version: context.version,
  engine: { machineId: view.lease?.machine },
  leaderVersion: view.machines.get(view.lease?.machine ?? '')?.version,
  policy: context.policy,
  brakePolicy: context.brakePolicy,
  brake: toBrakeStatus(view),
  unconfirmedMachines: context.unconfirmedMachines(view),
})

/** Call it on the main thread. */
export const readDaemonFacts = async (context: ApiContext): Promise<DaemonFacts> => ({
  store: await readStoreMembership(context).catch(() => 'unknown' as const),
  brakePolicy: context.brakePolicy,
  unconfirmedMachines: context.unconfirmedMachines(),
})
