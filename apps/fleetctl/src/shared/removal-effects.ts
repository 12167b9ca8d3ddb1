/** A chunk of its own, because it loads the scheduler. */
import { planWhatIf, predict, readMirror } from '@cluster/fleet-ops/internal'
import type { FleetContext } from '../context.ts'
import { predictionLines } from '../print/what-if-report.ts'

/** What happens to other units, such as `MachineOf=` followers, when these leave their machines. */
export async function describeRemoval(context: FleetContext, names: readonly string[]): Promise<readonly string[]> {
  const snapshot = await readMirror(context)
  const plan = planWhatIf({ kind: 'remove', units: names.filter((name) => snapshot.units.has(name)) }, snapshot)
  if (!plan.ok || plan.value.kind !== 'changes') return []
  return predictionLines(predict(snapshot, plan.value), snapshot.knownMachines)
}
