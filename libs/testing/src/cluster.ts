/** A whole cluster in one process: the real engine, agents and API, on a store in memory and in virtual time. */

import type { FleetConfig } from '@cluster/fleet'
import { defaultLargeFileQuotaBytes, importWhatIf } from '@cluster/fleet'
import type { FleetClient } from '@cluster/fleet-api'
import { createFleetClient, createInProcessTransport, FleetApiError } from '@cluster/fleet-api'
import { createHandle, type Handle, waitForPendingYields } from '@cluster/prelude'
import type { JournalEntry } from '@cluster/unit-manager'
import { TestingError } from './errors.ts'
import type { FakeSnapshot } from './fakes/fake-backups.ts'
import { createLogNetwork, linkMs } from './fakes/log-network.ts'
import { connectToMembers, type MemberNetwork } from './fakes/member-network.ts'
import { scanFixedLog } from './fakes/memory-journal.ts'
import { createModelKv, type ModelKv } from './fakes/model-kv.ts'
import { createTestMachine, type HealthScript, type TestMachine, type TestMachineOptions } from './machine.ts'
import { createManualClock, type ManualClock } from './manual-clock.ts'
import { advanceUntilSettled, runEventLoopTurns, virtualTimeoutMs } from './virtual-time.ts'

/** A machine of the cluster: its index from 0, its ID, or the machine itself. */
export type MachineRef = number | string | TestMachine

/** The options of `createTestCluster`. All are optional. */
export type TestClusterOptions = {
  /** How many machines there are (default 3), or the settings of each. */
  readonly machines?: number | readonly Omit<TestMachineOptions, 'clock' | 'kv' | 'index' | 'systemd'>[] | undefined
  /** fleetd's settings on every machine. */
  readonly config?: FleetConfig | undefined
  /** Every refresh of a TTL takes a revision, as in etcd's v2 API. Default `false`, as in the store inside fleetd. */
  readonly logsRefreshes?: boolean | undefined
  /** Decides the health checks on every machine. Default: all pass. */
  readonly health?: HealthScript | undefined
  /** What the journal of a machine has of a unit, oldest first. Default: the machines serve no logs. */
  readonly logOf?: ((unit: string, machine: number) => readonly Omit<JournalEntry, 'unit'>[]) | undefined
  /** The quota for files above 1 MiB. Default: 10 GiB. */
  readonly largeFileQuotaBytes?: number | undefined
}

/**
 * Real fleetd code on fake machines, in virtual time. Change something, `await settle()`, then assert. Close it to
 * stop the daemons.
 */
export type TestCluster = Handle & {
  readonly clock: ManualClock
  /** A connection to the store that is never cut. */
  readonly store: ModelKv
  readonly machines: readonly TestMachine[]
  /** The machines that keep the files above 1 MiB, and the connections to them. */
  readonly network: MemberNetwork
  /** The real API client. Each request goes to the first machine that is running and not cut off. */
  readonly client: FleetClient
  /** @throws RangeError if the cluster has no such machine */
  readonly machine: (machine: MachineRef) => TestMachine
  /** Indexes of the machines on which systemd runs the unit. */
  readonly runsOn: (unit: string) => readonly number[]
  /** Ends the machine's fleetd and all its units, without notice to the store. */
  readonly powerOff: (machine: MachineRef) => Promise<void>
  /** Boots a machine that was powered off. */
  readonly powerOn: (machine: MachineRef) => Promise<void>
  /** Partitions the machine from the store. Its units keep running, unless they have `AtMostOne=true`. */
  readonly cut: (machine: MachineRef) => void
  /** Ends the partition. */
  readonly heal: (machine: MachineRef) => void
  /**
   * Advances time until no unit has started or stopped, and no machine has joined or left, for `quietMs`. Default:
   * 30 s plus twice the machines' TTL, which outlasts a failover and a change of the engine's leader.
   *
   * @throws TestingError if the cluster still changes after 30 minutes of virtual time
   */
  readonly settle: (quietMs?: number) => Promise<void>
  /** Advances time until `work` has settled: for calls that sleep on {@link TestCluster.clock}. */
  readonly wait: <T>(work: Promise<T>) => Promise<T>
}

const settleStepMs = 1000

function findMachine(machines: readonly TestMachine[], ref: MachineRef): TestMachine {
  const found = machines.find((one, index) => ref === one || ref === index || ref === one.id)
  if (found !== undefined) return found
  const name = typeof ref === 'object' ? ref.id : ref
  throw new RangeError(`the cluster has no machine ${name}; use an ID or an index from 0 to ${machines.length - 1}`)
}

/** Starts a cluster. When this resolves, every machine is registered and the engine has a leader. */
export async function createTestCluster({
  machines: wanted = 3,
  config,
  logsRefreshes,
  health,
  logOf,
  largeFileQuotaBytes: quotaBytes = defaultLargeFileQuotaBytes,
}: TestClusterOptions = {}): Promise<TestCluster> {
  // fleetd yields to the event loop during long work. A loop of `advance` calls alone would never let it continue.
  const clock = createManualClock(undefined, waitForPendingYields)
  const store = createModelKv({ clock, logsRefreshes })
  const settings: Exclude<typeof wanted, number> =
    typeof wanted === 'number' ? Array.from({ length: wanted }, () => ({ config })) : wanted
  const repository: FakeSnapshot[] = []
  const network: MemberNetwork = { members: new Set() }
  const partitioned = new Set<TestMachine>()
  const reachable = (id: string) => machines.find((one) => one.id === id && !partitioned.has(one))
  const largeFiles: TestMachineOptions['largeFiles'] = (id) => ({
    peers: connectToMembers(network, id, (other) => reachable(id) && reachable(other)),
    member: network.members.has(id) ? { listMembers: async () => [...network.members], quotaBytes } : undefined,
  })
  const links = createLogNetwork(settings.length, (index) => machine(index))
  const machine = (ref: MachineRef): TestMachine => findMachine(machines, ref)
  const machines: readonly TestMachine[] = settings.map((own, index) =>
    createTestMachine({
      health,
      repository,
      largeFiles,
      ...own,
      ports: {
        ...(logOf &&
          links.portsOf(
            index,
            scanFixedLog((unit) => logOf(unit, index)),
          )),
        ...own.ports,
      },
      config: { ...config, ...own.config },
      clock,
      kv: store.connect(),
      index,
    }),
  )
  const ttlMs = 1000 * Math.max(5, ...settings.map((own) => (own.config ?? config)?.agentTtlSeconds ?? 0))
  for (const [index, { id }] of machines.entries())
    if (!{ ...config, ...settings[index]?.config }.isAgent) network.members.add(id)
  for (const machine of machines) await machine.start()
  await clock.advance(logOf === undefined ? 100 : linkMs)

  const transport = createInProcessTransport((request) => {
    const running = machines.filter((one) => one.isRunning())
    const serving = running.find((one) => !partitioned.has(one)) ?? running[0]
    if (serving === undefined)
      throw new FleetApiError('fleet-api/unreachable', 'no machine of the test cluster is running', {
        hint: 'power one on, unless the cluster was closed',
      })
    return serving.fleet().api(request)
  })
  const observe = (): string =>
    JSON.stringify(machines.map((one) => [one.isRunning() && one.fleet().isServing(), one.systemd.upNames()]))
  const client = createFleetClient('the test cluster', transport, { clock })
  // Load the code for what-if, watches and logs now: virtual time does not wait for an import. This sends no request.
  await importWhatIf()
  await client.watch({ signal: AbortSignal.abort() })[Symbol.asyncIterator]().next()
  await client.streamLogs({}, AbortSignal.abort())[Symbol.asyncIterator]().next()

  return {
    clock,
    store,
    machines,
    network,
    machine,
    client,
    runsOn: (unit) => machines.flatMap(({ systemd }, index) => (systemd.upNames().includes(unit) ? [index] : [])),
    async powerOff(ref) {
      await machine(ref).powerOff()
      machine(ref).kv.setUnavailable(partitioned.has(machine(ref)))
    },
    powerOn: (ref) => machine(ref).start(),
    cut(ref) {
      partitioned.add(machine(ref))
      machine(ref).kv.setUnavailable(true)
    },
    heal(ref) {
      partitioned.delete(machine(ref))
      machine(ref).kv.setUnavailable(false)
    },
    settle: (quietMs = 30_000 + 2 * ttlMs) => advanceUntilStable(clock, observe, quietMs),
    wait: (work) => advanceUntilSettled(clock, work),
    ...createHandle(async () => {
      await Promise.all(machines.map((one) => one.kill()))
      await store.close()
    }),
  }
}

async function advanceUntilStable(clock: ManualClock, observe: () => string, quietMs: number): Promise<void> {
  const startMs = clock.monotonicMs()
  let [last, changedMs] = [observe(), startMs]
  while (clock.monotonicMs() - changedMs < quietMs) {
    if (changedMs - startMs > virtualTimeoutMs) {
      throw new TestingError('testing/timeout', 'the cluster has not settled after 30 minutes of virtual time', {
        hint: 'its events show what keeps changing',
      })
    }
    await runEventLoopTurns(2)
    await clock.advance(settleStepMs)
    const current = observe()
    if (current !== last) [last, changedMs] = [current, clock.monotonicMs()]
  }
}
