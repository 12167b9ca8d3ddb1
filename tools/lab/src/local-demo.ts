/**
 * The demonstration on this computer alone, whose machines are processes: states come from fleetd, times from the
 * process managers' own logs.
 */
import { runCommand } from './command.ts'
import { type DemoCluster, type DemoOptions, printHeading, runDemoSteps } from './demo-story.ts'
import {
  bringUpLocal,
  fleetctlEnvironment,
  getFromStore,
  killMachine,
  type LocalCluster,
  type LocalMachine,
  type LocalPrograms,
  listedMachines,
  machineIdOf,
  machinesRunning,
  readLogTail,
  restartMachine,
  startedAtMs,
} from './local-cluster.ts'
import { streamProgress } from './progress.ts'
import { until } from './until.ts'

export type LocalDemoOptions = DemoOptions & {
  /** The cluster's folder. The caller takes the cluster down. */
  readonly folder: string
  readonly programs: LocalPrograms
  /** Whether the demo ends by killing a machine, instead of staying up. */
  readonly losesMachine: boolean
}

/** Runs the demonstration. Throws if a step fails. */
export async function demonstrateLocally(options: LocalDemoOptions): Promise<LocalCluster> {
  const { folder, programs, io, signal, losesMachine } = options
  printHeading(
    io,
    'Three machines on this computer, a fleetd on each, which keep the store together; units run as processes',
  )
  io.stdout.write('\n')
  const cluster = await bringUpLocal(folder, programs, streamProgress(process.stdout, '  '), signal)
  await runDemoSteps(localStage(cluster, programs, signal), { io, signal, losesMachine })
  return cluster
}

function localStage(cluster: LocalCluster, programs: LocalPrograms, signal: AbortSignal): DemoCluster<LocalMachine> {
  const { machines } = cluster
  const gone = new Set<LocalMachine>()
  let returned: LocalMachine | undefined
  const isUp = (machine: LocalMachine): boolean => !gone.has(machine)
  return {
    machines,
    fleetctl: (args, on) =>
      runCommand(process.execPath, [programs.fleetctl, ...args], {
        cwd: programs.examples,
        env: fleetctlEnvironment(cluster, on),
        signal,
      }),
    hint: ({ folder }) => readLogTail(`${folder}/fleetd.log`),
    activeOn: async (unit) => {
      const asked = machines.find(isUp)
      const ids = asked === undefined ? [] : await machinesRunning(asked, unit)
      // Just after a machine restarts, the store still holds the unit states from before it was killed.
      const isCurrent = (machine: LocalMachine): boolean =>
        machine !== returned || startedAtMs(machine, unit) !== undefined
      return machines.filter((machine) => isUp(machine) && ids.includes(machineIdOf(machine)) && isCurrent(machine))
    },
    nowMs: Date.now,
    becameActiveMs: async (unit, on) => startedAtMs(on, unit) ?? Date.now(),
    valuesBelow: async (directory) => {
      const asked = machines.find(isUp)
      return asked === undefined ? new Map() : valuesBelow(asked, directory)
    },
    fetchText: async (url) => (await fetch(url, { signal: AbortSignal.timeout(2000) })).text(),
    lose: async (machine) => {
      const lostMs = Date.now()
      gone.add(machine)
      await killMachine(machine)
      return lostMs
    },
    bringBack: async (machine) => {
      returned = machine
      restartMachine(cluster, machine, programs)
      const witness = machines.find(isUp) ?? machine
      await until(() => listedMachines(witness), {
        what: `${machine.name} among the machines`,
        is: ({ length }) => length === machines.length,
        signal,
      })
      gone.delete(machine)
    },
    words: {
      lost: (name) => `kill -9 of ${name}, its fleetd and every process of its units`,
      timingLabel: 'machine lost',
      event: 'the loss',
    },
  }
}

async function valuesBelow(asked: LocalMachine, directory: string): Promise<ReadonlyMap<string, string>> {
  const node = fieldOf(await getFromStore(asked, `/v2/keys${directory}?sorted=true`), 'node')
  const nodes = fieldOf(node, 'nodes')
  if (!Array.isArray(nodes)) return new Map()
  return new Map(
    nodes.flatMap((entry: unknown) => {
      const [key, value] = [fieldOf(entry, 'key'), fieldOf(entry, 'value')]
      return typeof key === 'string' && typeof value === 'string' ? [[key.replace(/.*\//, ''), value] as const] : []
    }),
  )
}

const fieldOf = (value: unknown, name: string): unknown =>
  typeof value === 'object' && value !== null ? Object.entries(value).find(([key]) => key === name)?.[1] : undefined

/** The help text with commands to try while the local cluster is up. */
export const localNextStepsText = ({ folder }: LocalCluster): string => `
The cluster stays up until Ctrl-C. In another terminal:

  . ${folder}/env
  fleetctl list-units
  fleetctl status hello.service
  fleetctl journal --follow hello.service
  fleetctl why gpu.service
  machine lose node3            kill -9 of its fleetd and its units; then list-units again
  machine return node3          starts it again
  curl -s -K ${folder}/curlrc "$CLUSTER_STORE/v2/keys/services?recursive=true"

Its logs: ${folder}/node*/fleetd.log

`
