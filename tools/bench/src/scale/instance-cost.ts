/** What the agents of a cluster read, write and hear for each instance of an `apply`. */
import { assert } from '@cluster/prelude'
import { type ClusterOptions, driveCluster } from './cluster.ts'
import { countEach, type OperationCounts } from './machines.ts'
import type { Testbed } from './sites.ts'

export const instancesPerAgent = 10
/** The interval of an agent's checks. */
const idleMs = 10_000
/** The agents report the end of each start a moment after it. */
const reportMs = 3000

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
  const { agents, say } = options
  const instances = agents * instancesPerAgent
  const cluster = driveCluster(site, options)
  const phase = async (name: string, units: number, act: () => Promise<unknown>) => {
    say?.(`cost: ${agents} agents: ${name}`)
    const { seconds, ...result } = await cluster.phase(name, { agents, units }, act)
    assert(seconds !== undefined, 'all agents and instances run in time')
    say?.(`  ${[`${seconds.toFixed(1)} s`, ...Array.from(result.costs, (cost) => cost.join(': '))].join('; ')}`)
    return { ...result, seconds }
  }
  // A join costs about a dozen TLS handshakes. At a fixed rate, a slow computer would fall behind and never catch up.
  await phase('they join', 0, () => cluster.boot('first', 'in-turn'))
  await site.pass(site.settleMs)
  for (const [at, hasName] of names.entries()) {
    const idle = await phase('nothing changes', at * instances, () => site.pass(idleMs))
    const [name, units] = [`app${at}`, (at + 1) * instances]
    const busy = await phase(`${instances} instances ${hasName ? 'with' : 'without'} a name`, units, async () => {
      await cluster.apply(name, instances, { hasName })
      const isDone =
        (await cluster.reach({ agents, units })) && (!hasName || (await cluster.reachName(name, instances)))
      assert(isDone, 'all instances run, and are in their name, in time')
      await site.pass(reportMs)
    })
    const share = busy.seconds / idle.seconds
    const cost = countEach((count) => (busy[count] - share * idle[count]) / instances)
    yield { ...cost, hasName, seconds: busy.seconds - reportMs / 1000 }
  }
}
