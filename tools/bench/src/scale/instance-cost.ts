/** What the agents of a cluster read, write and hear for each instance of an `apply`. */
import { assert } from '@cluster/prelude/internal'
import { type ClusterOptions, driveCluster } from './cluster.ts'
import { countEach, type OperationCounts } from './machines.ts'
import type { Testbed } from './sites.ts'

export const instancesPerAgent = 10
/** Longer than the interval of an agent's checks. */
const idleMs = 20_000
/** The agents report the end of each start a moment after it. */
const reportMs = 5000

export type InstanceCost = OperationCounts & { readonly hasName: boolean; readonly seconds: number }

/**
 * Applies ten instances for each agent, once for each entry of `names`: with or without a DNS name. The traffic that the
 * agents have anyway in that time, at the rate of the seconds before it, is subtracted.
 */
export async function* measureInstanceCost(
  site: Testbed,
  options: ClusterOptions,
  names: readonly boolean[],
): AsyncGenerator<InstanceCost> {
  const { agents } = options
  const instances = agents * instancesPerAgent
  const cluster = driveCluster(site, options)
  await cluster.phase('boot', { agents, units: 0 }, () => cluster.boot('first', agents * 100))
  await site.pass(reportMs)
  for (const [at, hasName] of names.entries()) {
    const idle = await cluster.phase('idle', { agents, units: at * instances }, () => site.pass(idleMs))
    const wanted = { agents, units: (at + 1) * instances }
    const busy = await cluster.phase('apply', wanted, async () => {
      await cluster.apply(`app${at}`, instances, { hasName })
      await cluster.reach(wanted)
      await site.pass(reportMs)
    })
    assert(idle.seconds !== undefined && busy.seconds !== undefined, 'all instances run in time')
    const share = busy.seconds / idle.seconds
    const cost = countEach((count) => (busy[count] - share * idle[count]) / instances)
    yield { ...cost, hasName, seconds: busy.seconds - reportMs / 1000 }
  }
}
