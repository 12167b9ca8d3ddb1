/**
 * One run of a replicated store: the real members of a `kvd` cluster in one thread, with clients that write, read and
 * watch, random faults, and an operator who follows one scenario. Then the cluster must recover. The seed determines the
 * whole run.
 */
import { promiseHooks } from 'node:v8'
import { seededRandom } from '@cluster/prelude'
import {
  describeViolation,
  type FaultRates,
  provokeReelection,
  type SimOptions,
  type SimOutcome,
  SimulationEnvironment,
  violated,
} from '@cluster/testing/internal/sim'
import { proposalTimeoutMs } from './clients.ts'
import { Cluster } from './cluster.ts'
import { LeaseClients } from './lease-clients.ts'
import type { Machine } from './machine.ts'
import { Operator } from './operator.ts'
import { type Scenario, type ScenarioName, scenarios } from './scenarios.ts'

export type StoreSimOptions = SimOptions & {
  /** Default: consecutive seeds take the scenarios in turn, so that a short series leaves none out. */
  readonly scenario?: ScenarioName | undefined
  /** Replace some of the rates that the seed draws. */
  readonly faults?: Partial<FaultRates> | undefined
}

/** The longest TTL of a lease, and the time to commit its expiry. */
const leaseEndMsMax = 6_000

/** Each scenario as often as its weight says, with its turns spread evenly. */
const rotation = (Object.keys(scenarios) as ScenarioName[])
  .flatMap((name) => {
    const { weight } = scenarios[name]
    return Array.from({ length: weight }, (_, turn) => ({ name, position: (turn + 0.5) / weight }))
  })
  .sort((one, other) => one.position - other.position)
  .map(({ name }) => name)

export async function simulateStore(seed: number, options: StoreSimOptions = {}): Promise<SimOutcome> {
  const name = options.scenario ?? rotation[seed % rotation.length] ?? 'membership-changes'
  const { founders: sizes = [], faults, run }: Scenario = scenarios[name]
  const founders = sizes[Math.floor(seededRandom(seed + 0x5eed).next() * sizes.length)]
  const world = new SimulationEnvironment(seed, { ...(founders && { founders }), ...faults, ...options.faults })
  world.say(`scenario ${name}`)
  const cluster = new Cluster(world, options.isDetailed ?? false)
  const operator = new Operator(cluster)
  let violation: string | undefined
  try {
    await drive(cluster, async () => {
      injectFaults(cluster)
      await run(operator)
      await recover(operator)
    })
  } catch (error) {
    // Long values are filled with dots.
    violation = describeViolation(error).replaceAll(/\.{4,}/g, '…')
  }
  for (const { member } of cluster.machines) member?.end()
  const { store, mvcc, raft } = cluster.history
  const { timeline, transcript, reached } = world
  return {
    violation,
    atMs: timeline.nowMs,
    entries: store.changes + mvcc.revision - 1,
    terms: raft.terms,
    reached: [...reached],
    transcript,
  }
}

/** Runs the events of the timeline until the script has finished, or an invariant is violated. */
export async function drive(cluster: Pick<Cluster, 'world' | 'failure'>, script: () => Promise<void>): Promise<void> {
  const { timeline } = cluster.world
  let [isDone, hasPromises] = [false, true]
  const notePromise = (): void => {
    hasPromises = true
  }
  // Most events touch no promise, and waiting for the microtask queue after each would take a tenth of the time.
  const stopHook = promiseHooks.createHook({ init: notePromise, settled: notePromise })
  script().then(
    () => {
      isDone = true
    },
    (error: unknown) => {
      cluster.failure ??= error
    },
  )
  // `nextTick` waits for all pending promises only if a microtask calls it. From a message handler or a main script its
  // callback comes first, and virtual time would advance while the members' starts are still pending.
  await Promise.resolve()
  try {
    while (!isDone && cluster.failure === undefined) {
      if (hasPromises) {
        // Lets all pending promises settle, without giving real timers a turn.
        await new Promise((resolve) => process.nextTick(resolve))
        hasPromises = false
      } else timeline.next(Number.POSITIVE_INFINITY)?.()
    }
  } finally {
    stopHook()
  }
  if (cluster.failure !== undefined) throw cluster.failure
}

function injectFaults(cluster: Cluster): void {
  const { world, clients, v3Clients, network } = cluster
  const { crashEveryMs, pauseEveryMs, cutEveryMs, transferEveryMs, reelectEveryMs } = world.drawn
  const anyMachine = (): Machine => world.pick(cluster.machines)
  // In some runs the store is often idle, so that no later write hides a lost message.
  const operateEveryMs = world.pick([70, 70, 600])
  world.repeat(operateEveryMs, () => {
    if (world.hasFaults || world.chance(0.3)) clients.burst(anyMachine(), world.chance(0.1) ? 6 : 1)
  })
  world.repeat(operateEveryMs, () => {
    if (world.hasFaults || world.chance(0.3)) v3Clients.burst(anyMachine(), world.chance(0.1) ? 6 : 1)
  })
  world.repeat(400, () => {
    if (!clients.isIdle) cluster.leaseClients.contend()
    cluster.compare()
  })
  world.inject(2 * transferEveryMs, () => anyMachine().restart())
  if (world.chance(0.3)) world.inject(3_000, () => anyMachine().disk.fill(6_000 * world.random.next()))
  if (world.chance(0.25)) world.inject(6_000, () => network.stall(anyMachine().name, proposalTimeoutMs + 5_000))
  world.inject(crashEveryMs, () => anyMachine().crash(world.downMs()))
  world.inject(pauseEveryMs, () => anyMachine().pause(world.random.next() * 3_000))
  world.inject(cutEveryMs, () => world.cut(cluster.names))
  world.inject(reelectEveryMs, () => {
    const { leader, members, tellLeaders } = cluster
    if (leader === undefined) return
    const machines = members.map(({ name }) => name)
    const write = (): void => clients.burst(leader, 1)
    provokeReelection({ world, machines, leader: leader.name, memberId: leader.id, write, tellLeaders })
  })
  // A member that knows the cluster time must ignore its wall clock.
  world.inject(5_000, () => {
    const { member } = anyMachine()
    if (member?.replica !== undefined) member.wallJumpMs += (world.random.next() * 2 - 1) * 3_600_000
  })
}

/** Without faults, each member must take writes again, and all must reach the same state. */
async function recover(operator: Operator): Promise<void> {
  const { cluster, world } = operator
  const { clients, v3Clients, history } = cluster
  operator.suspendFaults()
  world.endFaultPhase()
  cluster.leaseClients.isIdle = true
  v3Clients.stop()
  const written = new Set<Machine>()
  const findProblem = (): string | undefined => {
    for (const machine of cluster.members) {
      const { name, id, replica, member } = machine
      if (!written.has(machine)) return `${name} takes no write`
      if ((replica?.appliedIndex ?? 0) < history.raft.committedIndex) return `${name} does not catch up`
      if (member?.raft?.status.configuration.voters.includes(id) !== true) return `${name} is not promoted`
    }
    return clients.findUnanswered() ?? v3Clients.findUnfinished(cluster.members)
  }
  const write = (): void => {
    for (const machine of cluster.members) if (!written.has(machine)) clients.write(machine, () => written.add(machine))
    v3Clients.disarm(cluster.members)
  }
  await operator.waitFor(findProblem, { retry: write })
  // Requests that are still in flight may change the membership once more.
  await operator.sleep(1_600)
  await operator.waitFor(findProblem, { retry: write })
  await operator.waitFor(() => cluster.members.map(LeaseClients.findUnexpired).find(Boolean), {
    timeoutMs: leaseEndMsMax,
  })
  await v3Clients.endWatches(cluster.members, (findProblem) => operator.waitFor(findProblem))
  for (const { name, replica } of cluster.members) {
    const lateMs = (replica?.nowMs() ?? 0) - (replica?.store.nextDeadlineMs ?? Number.POSITIVE_INFINITY)
    if (lateMs > 1_500) violated('keys expire in time', `one at ${name} is ${lateMs.toFixed(0)} ms late`)
  }
  cluster.compare()
  for (const { watches, store } of cluster.histories) {
    for (const watch of watches) watch.end()
    store.checkHistory()
  }
}
