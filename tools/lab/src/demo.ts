/** The demonstration on machines of the lab, each with its own systemd: states come from systemd inside them. */
import { bringUpCluster, type Programs } from './cluster.ts'
import { type DemoCluster, type DemoMachine, type DemoOptions, printHeading, runDemoSteps } from './demo-story.ts'
import type { Lab } from './lab.ts'
import { monotonicMs } from './machine.ts'
import type { LabNames } from './names.ts'
import { streamProgress } from './progress.ts'
import type { StoreKind } from './store-program.ts'
import { machinesRunning, readUnitState } from './unit-on-machine.ts'
import { until } from './until.ts'

export type LabDemoOptions = DemoOptions & {
  readonly names: LabNames
  readonly programs: Programs
  /** Whether the demo ends with a power cut of one machine, instead of staying up. */
  readonly cutsPower: boolean
  /** If undefined, the machines run the store together, and join with a token. */
  readonly store: StoreKind | undefined
}

/** A machine of the lab; `name` is its host name, `label` what the lab calls it. */
type LabMachine = DemoMachine & { readonly label: string }

/** Runs the demonstration in a lab that the caller takes down. Throws if a step fails. */
export async function runLabDemo(options: LabDemoOptions): Promise<void> {
  const { names, programs, io, signal, cutsPower, store } = options
  printHeading(io, 'Three machines, each with its own systemd, one store, a fleetd on each')
  io.stdout.write('\n')
  const lab = await bringUpCluster(
    names,
    {
      machines: 3,
      programs,
      environment: io.env,
      ownerPid: process.pid,
      store,
      joined: store === undefined ? 3 : undefined,
    },
    streamProgress(process.stdout, '  '),
    signal,
  )
  await runDemoSteps(labStage(lab, signal), { io, signal, losesMachine: cutsPower })
}

function labStage(lab: Lab, signal: AbortSignal): DemoCluster<LabMachine> {
  const machines = lab.machines.map(({ name, hostname }) => ({ label: name, name: hostname }))
  const [first] = machines
  const shell: DemoCluster<LabMachine>['shell'] = (command, { label }) =>
    lab.exec(label, ['sh', '-c', `exec 2>&1; cp -rn /opt/cluster/examples /root; cd /root/examples; ${command}`], {
      timeoutMs: 120_000,
    })
  return {
    machines,
    shell,
    hint: ({ label }) => `see what fleetd says: journalctl -u fleetd on ${label}`,
    activeOn: async (unit) => {
      const labels = await machinesRunning(lab, unit)
      return machines.filter(({ label }) => labels.includes(label))
    },
    nowMs: monotonicMs,
    becameActiveMs: async (unit, { label }) => (await readUnitState(lab, label, unit)).activeSinceMs,
    lose: ({ label }) => lab.kill(label),
    bringBack: async ({ label }) => {
      await lab.boot(label)
      const other = machines.find((machine) => machine.label !== label) ?? first
      if (other === undefined) return
      await until(() => shell('fleetctl list-machines --no-legend', other), {
        what: `${label} among the machines`,
        is: ({ stdout }) => stdout.trim().split('\n').length === machines.length,
        signal,
      })
    },
    words: { lost: (name) => `Power cut on ${name}`, event: 'the power cut' },
  }
}

/** The help text with commands to try while the demo cluster is up. */
export const nextStepsText = (lab: string): string => `
The cluster stays up until Ctrl-C. In another terminal:

  export CLUSTER_LAB_NAME=${lab}
  npm run lab -- exec m1 -- fleetctl status shop/
  npm run lab -- exec m2 -- fleetctl list-units
  npm run lab -- exec m1 -- fleetctl why www@1
  npm run lab -- kill m3        pull a plug; then list-units again (also: freeze, cut, reboot)
  npm run lab -- shell m1       a shell; the units are in /root/examples

`
