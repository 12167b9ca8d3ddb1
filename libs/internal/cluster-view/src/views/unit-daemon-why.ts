/** Compares this tab's explanation of a unit with fleetd's, which may have another version or know more. */
import { explain } from '@cluster/scheduler'
import type { Cluster } from '../cluster.ts'
import type { View } from '../view.ts'

/** fleetd plans the whole cluster for an answer, so it is asked rarely, and only when the tab's answer has settled. */
const [settleMs, askEveryMs] = [2000, 30_000]
const linesMax = 12

type DaemonWhy = { readonly lines?: readonly string[] }

/** `lines` is fleetd's answer, and absent while both agree on the unit's machine and on the machines that fit. */
export const unitDaemonWhyView: View<{ readonly name: string }, DaemonWhy> = async function* (context, { name }) {
  const { fleet, clock, signal, clusters } = context
  let [seen, askAtMs] = ['', 0]
  /** Shown only if the tab's answer is still the same afterwards; otherwise the cluster has changed in between. */
  let difference: DaemonWhy = {}
  for await (const cluster of clusters()) {
    const own = ownAnswer(cluster, name)
    const digest = JSON.stringify([own.machineId, [...own.fitting]])
    if (digest !== seen) [seen, askAtMs, difference] = [digest, clock.monotonicMs() + settleMs, {}]
    yield difference
    // fleetd's answer takes a missing machine for lost, while the engine and this tab wait for the confirmation.
    if (clock.monotonicMs() >= askAtMs && cluster.details.unconfirmedMachines.length === 0) {
      const told = await fleet.why(name, {}, signal)
      askAtMs = clock.monotonicMs() + askEveryMs
      difference = {}
      if (told === 'no-such-unit') continue
      const disputed = told.machines.filter(({ machineId, fits }) => fits !== own.fitting.has(machineId))
      if (told.machineId !== own.machineId || disputed.length > 0) {
        const lines = [...told.summary, ...disputed.map(({ machineId, text }) => `${machineId}: ${text}`)]
        difference = { lines: [...new Set(lines.slice(0, linesMax).map(cluster.withLabels))] }
      }
    }
    await clock.sleep(settleMs / 2, signal)
  }
}

function ownAnswer(cluster: Cluster, name: string) {
  const { situation, machines } = explain(cluster.planner(), name)
  const fitting = machines.filter(({ verdict }) => verdict.kind === 'fits' || verdict.kind === 'replace')
  return {
    machineId: 'machine' in situation ? situation.machine : undefined,
    fitting: new Set(fitting.map(({ machine }) => machine)),
  }
}
