/**
 * The demonstration on this computer alone, whose machines are processes: states come from fleetd, times from the
 * process managers' own logs.
 */
import { cpSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { runCommand } from './command.ts'
import { type DemoCluster, type DemoOptions, printHeading, runDemoSteps } from './demo-story.ts'
import {
  bringUpLocal,
  fleetctlEnvironment,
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
  untilUp,
} from './local-cluster.ts'
import { streamProgress } from './progress.ts'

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
  cpSync(programs.examples, join(folder, 'examples'), { recursive: true })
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
    shell: (command, on) =>
      runCommand(
        'sh',
        ['-c', `exec 2>&1; PATH="$0:$PATH"; ${command}`, `${cluster.folder}/bin:${dirname(process.execPath)}`],
        {
          cwd: join(cluster.folder, 'examples'),
          env: fleetctlEnvironment(cluster, on),
          signal,
        },
      ),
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
    lose: async (machine) => {
      const lostMs = Date.now()
      gone.add(machine)
      await killMachine(machine)
      return lostMs
    },
    bringBack: async (machine) => {
      returned = machine
      const started = restartMachine(cluster, machine, programs)
      const witness = machines.find(isUp) ?? machine
      const isListed = async () => (await listedMachines(witness)).length === machines.length
      await untilUp(isListed, `${machine.name} among the machines`, started, signal)
      gone.delete(machine)
    },
    words: {
      lost: (name) => `kill -9 of ${name}, its fleetd and every process of its units`,
      event: 'the loss',
    },
  }
}

/** The help text with commands to try while the local cluster is up. */
export const localNextStepsText = ({ folder }: LocalCluster): string => `
The cluster stays up until Ctrl-C. In another terminal:

  . ${folder}/env && cd ${folder}/examples
  fleetctl status shop/
  fleetctl scale www@ 3
  echo 'Shop 3' > shop/page.txt && fleetctl apply shop/
  fleetctl events shop/
  fleetctl journal --follow hello.service
  fleetctl exec www@1 -- env
  machine lose node3            kill -9 of its fleetd and its units; then list-units again
  machine return node3          starts it again

Its logs: ${folder}/node*/fleetd.log

`
