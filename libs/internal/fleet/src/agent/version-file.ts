/** Keeps the cluster version in a file, so that the package can refuse a downgrade also while fleetd or the store is down. */
import { createTrigger } from '@cluster/prelude'
import { runReconcileLoop } from '../reconcile-loop.ts'
import { clusterVersionOf } from '../registry/cluster-version.ts'
import type { CheckpointStorage } from './checkpoint.ts'
import type { AgentContext } from './context.ts'

const idleMs = 3_600_000

/** Writes the version, as one line, whenever it differs from the file's, until the signal fires. */
export function writeVersionFile(
  { observed, events, clock, random }: Pick<AgentContext, 'observed' | 'events' | 'clock' | 'random'>,
  file: CheckpointStorage,
  signal: AbortSignal,
): Promise<void> {
  const trigger = createTrigger(clock)
  observed.onChange(({ keys, resync }) => {
    if (resync || keys.some(({ kind }) => kind === 'needed-engine-version')) trigger.notify()
  }, signal)
  const round = async (): Promise<number> => {
    const view = observed.view()
    const text = view && `${clusterVersionOf(view)}\n`
    if (text !== undefined && text !== (await file.read())) await file.write(text)
    return idleMs
  }
  return runReconcileLoop({ trigger, round, onFailure: events.versionFileNotWritten, random }, signal)
}
