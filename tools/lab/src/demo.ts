/** The demonstration on machines of the lab, each with its own systemd: states come from systemd inside them. */
import { bringUpCluster, type Programs } from './cluster.ts'
import { type DemoCluster, type DemoMachine, type DemoOptions, printHeading, runDemoSteps } from './demo-story.ts'
import type { Lab } from './lab.ts'
import { monotonicMs } from './machine.ts'
import type { LabNames } from './names.ts'
import { streamProgress } from './progress.ts'
import { flattenV2Node, type StoredKey } from './store-keys.ts'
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
  await runDemoSteps(labStage(lab, store, signal), { io, signal, losesMachine: cutsPower })
}

function labStage(lab: Lab, store: StoreKind | undefined, signal: AbortSignal): DemoCluster<LabMachine> {
  const machines = lab.machines.map(({ name, hostname, address }) => ({ label: name, name: hostname, address }))
  const [first] = machines
  const fleetctl: DemoCluster<LabMachine>['fleetctl'] = (args, { label }) =>
    lab.exec(label, ['sh', '-c', 'cd /opt/cluster/examples && exec fleetctl "$@"', 'fleetctl', ...args], {})
  /** The name of any running machine. */
  const asked = async (): Promise<string> => {
    const { machines: all } = await lab.status()
    return all.find(({ condition }) => condition === 'up')?.name ?? 'm1'
  }
  return {
    machines,
    fleetctl,
    hint: ({ label }) => `see what fleetd says: journalctl -u fleetd on ${label}`,
    activeOn: async (unit) => {
      const labels = await machinesRunning(lab, unit)
      return machines.filter(({ label }) => labels.includes(label))
    },
    nowMs: monotonicMs,
    becameActiveMs: async (unit, { label }) => (await readUnitState(lab, label, unit)).activeSinceMs,
    valuesBelow: async (directory) => {
      const found = await (store === undefined
        ? listAsMachine(lab, await asked(), directory)
        : lab.keys.list(directory))
      return new Map(found.map(({ key, value }) => [key.replace(/.*\//, ''), value] as const))
    },
    fetchText: async (url) => {
      const script = `fetch(${JSON.stringify(url)}).then((answer) => answer.text()).then((text) => process.stdout.write(text))`
      return lab.run(await asked(), ['node', '-e', script])
    },
    lose: ({ label }) => lab.kill(label),
    bringBack: async ({ label }) => {
      await lab.boot(label)
      const other = machines.find((machine) => machine.label !== label) ?? first
      if (other === undefined) return
      await until(() => fleetctl(['list-machines', '--no-legend'], other), {
        what: `${label} among the machines`,
        is: ({ stdout }) => stdout.trim().split('\n').length === machines.length,
        signal,
      })
    },
    words: { lost: (name) => `Power cut on ${name}`, timingLabel: 'power cut', event: 'the power cut' },
  }
}

/** Lists keys from inside a machine, because the store requires a machine's client certificate. */
async function listAsMachine(lab: Lab, machine: string, directory: string): Promise<readonly StoredKey[]> {
  const get = `
    const [ca, cert, key] = ['ca.crt', 'machine.crt', 'machine.key'].map((name) => require('fs').readFileSync(name))
    require('https').get(process.argv[1], { ca, cert, key }, (answer) => answer.pipe(process.stdout))`
  const script = '. /etc/cluster.env && cd "$CLUSTER_TRUST" && node -e "$0" "$CLUSTER_STORE/v2/keys$1?sorted=true"'
  return flattenV2Node(JSON.parse(await lab.run(machine, ['sh', '-c', script, get, directory])).node)
}

/** The help text with commands to try while the demo cluster is up. */
export const nextStepsText = (lab: string): string => `
The cluster stays up until Ctrl-C. In another terminal:

  export CLUSTER_LAB_NAME=${lab}
  npm run lab -- exec m1 -- fleetctl status hello.service
  npm run lab -- exec m2 -- fleetctl list-units
  npm run lab -- exec m1 -- fleetctl why gpu.service
  npm run lab -- kill m3        pull a plug; then list-units again (also: freeze, cut, reboot)
  npm run lab -- shell m1       a shell; the units are in /opt/cluster/examples

`
