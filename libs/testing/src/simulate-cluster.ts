/** The test cluster as a user of `@cluster/fleet-ops` sees it: operations, faults by host name, and logs. */

import type { FleetOps } from '@cluster/fleet-ops'
import { createFleetOps } from '@cluster/fleet-ops/internal'
import { openDirectory } from '@cluster/fleet-ops/internal/node'
import { createHandle, type Handle, argumentRules as is } from '@cluster/prelude'
import { createTestCluster, type TestCluster } from './cluster.ts'
import { checkArgument, TestingError, timeRule } from './errors.ts'
import { createLogNetwork, linkMs } from './fakes/log-network.ts'
import type { HealthScript } from './machine.ts'
import { runEventLoopTurns } from './virtual-time.ts'

/** The settings of one machine of `simulateCluster`. */
export type SimulatedMachine = {
  /** Default: `m1` for the first machine, `m2` for the second, and so on. */
  readonly hostName?: string | undefined
  /** The labels that `MachineMetadata=` matches. */
  readonly metadata?: Readonly<Record<string, string>> | undefined
  /** `memory` in bytes, `cpu` in hundredths of a core, and other amounts. Default: 16 GiB and 4 cores. */
  readonly capacity?: Readonly<Record<string, number>> | undefined
}

/** The options of `simulateCluster`. */
export type SimulateClusterOptions = {
  /** How many machines there are, from 1 to 100 (default 3), or the settings of each. */
  readonly machines?: number | readonly SimulatedMachine[] | undefined
  /**
   * Decides each probe of a `HealthCheck=`: returns why it fails, or `undefined` if it passes. `text` is the unit file that
   * the run was started from, and `machine` a host name. Default: all pass.
   */
  readonly health?:
    | ((probe: { readonly unit: string; readonly text: string; readonly machine: string }) => string | undefined)
    | undefined
}

/**
 * The real fleetd on fake machines, in virtual time. A `machine` is a host name or a full ID, and a `unit` a full name such
 * as `web@1.service`. Methods throw a `TestingError`. Close the cluster to stop its daemons.
 */
export type SimulatedCluster = Handle & {
  /**
   * The operations of `@cluster/fleet-ops`. A call advances virtual time until it has ended; a `follow…` stream does not.
   * While no machine runs, calls fail with `fleet-ops/unavailable`. As with a real cluster, `ops.close()` stops no machine.
   */
  readonly ops: FleetOps & Handle
  /** The virtual time, in milliseconds since the Unix epoch. It begins on 2020-01-01. */
  readonly nowMs: () => number
  /** Lets this many milliseconds pass. */
  readonly advance: (ms: number) => Promise<void>
  /** Lets time pass until no unit has started or stopped, and no machine has joined or left, for 40 s. */
  readonly settle: () => Promise<void>
  /** The host names of the machines on which the unit runs. */
  readonly runsOn: (unit: string) => readonly string[]
  /** Cuts the power: ends the machine's fleetd and all its units, without notice to the cluster. */
  readonly powerOff: (machine: string) => Promise<void>
  /** Boots a machine, unless it is on. */
  readonly powerOn: (machine: string) => Promise<void>
  /** Partitions the machine from the others. Its units keep running, unless they have `AtMostOne=true`. */
  readonly cut: (machine: string) => void
  /** Ends the partition. */
  readonly heal: (machine: string) => void
  /** Ends the process of a running unit with status 1. `Restart=` applies. */
  readonly crash: (unit: string) => void
  /** Writes a line to the log of a running unit, as its program would. */
  readonly writeLog: (unit: string, message: string) => void
}

/**
 * Starts a cluster. When this resolves, every machine is up, and the engine has a leader.
 *
 * @throws TestingError `testing/invalid-argument`
 */
export async function simulateCluster(options: SimulateClusterOptions = {}): Promise<SimulatedCluster> {
  const machines = readMachines(options)
  const hostNames = machines.map(({ hostName }) => hostName)
  const health: HealthScript = ({ unit, text, machine }) =>
    options.health?.({ unit, text, machine: hostNames[machine] ?? '' })
  const logs = createLogNetwork(machines.length, (index) => cluster.machine(index))
  const cluster: TestCluster = await createTestCluster({
    machines: machines.map((machine, index) => ({ ...machine, ports: logs.portsOf(index) })),
    health,
  })
  await cluster.clock.advance(linkMs)

  const indexOf = (machine: string): number => {
    const ids = cluster.machines.map(({ id }) => id)
    const { expected } = is.oneOf(hostNames)
    checkArgument.argument('machine', machine, {
      ...is.oneOf([...hostNames, ...ids]),
      expected: `an ID or ${expected}`,
    })
    return Math.max(hostNames.indexOf(machine), ids.indexOf(machine))
  }
  const indexesWith = (unit: string): readonly number[] => {
    checkArgument.argument('unit', unit, unitName)
    return cluster.runsOn(unit)
  }
  const requireRunning = (unit: string): readonly number[] => {
    const indexes = indexesWith(unit)
    if (indexes.length === 0) throw new TestingError('testing/invalid-argument', `unit is ${unit}, which runs nowhere`)
    return indexes
  }
  return {
    ops: {
      ...inVirtualTime(createFleetOps(cluster.client, { clock: cluster.clock, openDirectory }), cluster),
      // The client is in this process, and has no connection to end.
      ...createHandle(() => undefined),
    },
    nowMs: cluster.clock.nowMs,
    async advance(ms) {
      checkArgument.argument('ms', ms, timeRule)
      for (let leftMs = ms; leftMs > 0; leftMs -= stepMs) {
        await runEventLoopTurns(2)
        await cluster.clock.advance(Math.min(leftMs, stepMs))
      }
    },
    settle: () => cluster.settle(),
    runsOn: (unit) => indexesWith(unit).map((index) => hostNames[index] ?? ''),
    powerOff: async (machine) => await cluster.powerOff(indexOf(machine)),
    async powerOn(machine) {
      const index = indexOf(machine)
      if (!cluster.machine(index).isRunning()) await cluster.powerOn(index)
    },
    cut(machine) {
      cluster.cut(indexOf(machine))
      logs.cut(indexOf(machine))
    },
    heal(machine) {
      cluster.heal(indexOf(machine))
      logs.heal(indexOf(machine))
    },
    crash(unit) {
      for (const index of requireRunning(unit)) cluster.machine(index).systemd.crash(unit)
    },
    writeLog(unit, message) {
      checkArgument.argument('message', message, is.string)
      for (const index of requireRunning(unit)) {
        const { systemd } = cluster.machine(index)
        const invocationId = systemd.runtimeOf(unit)?.invocationId
        systemd.say(unit, message)
        logs.write(index, { timeMs: cluster.clock.nowMs(), unit, message, ...(invocationId && { invocationId }) })
      }
    },
    ...createHandle(cluster.close),
  }
}

const stepMs = 1000

const unitName = {
  ...is.string,
  expected: 'a full name such as "web@1.service"',
  test: (value: unknown) => typeof value === 'string' && /.\.[a-z]+$/.test(value),
}

function readMachines(options: SimulateClusterOptions) {
  checkArgument.options('options', options, {
    machines: is.optional(is.either(is.integer(1, 100), is.arrayOf(is.object))),
    health: is.optional(is.function),
  })
  const { machines = 3 } = options
  const given = typeof machines === 'number' ? Array.from({ length: machines }, (): SimulatedMachine => ({})) : machines
  checkArgument.argument('options.machines.length', given.length, is.integer(1, 100))
  return given.map((machine, index) => {
    const rules = {
      hostName: is.optional(is.string),
      metadata: is.optional(is.object),
      capacity: is.optional(is.object),
    }
    checkArgument.options(`options.machines[${index}]`, machine, rules)
    return { ...machine, hostName: machine.hostName ?? `m${index + 1}` }
  })
}

/** The same operations, each of which advances the clock until its promise has settled. */
function inVirtualTime(ops: FleetOps, { wait }: TestCluster): FleetOps {
  const { followLogs: _logs, followEvents: _events, ...calls } = ops
  const waiting = Object.entries(calls).map(([name, call]) => [
    name,
    (...args: unknown[]) => wait(Reflect.apply(call, undefined, args)),
  ])
  return { ...ops, ...Object.fromEntries(waiting) }
}
