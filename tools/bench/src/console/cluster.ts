/**
 * A real fleetd and a real `fleetctl console` on a kvd. The other machines exist only as keys, so the computer's time
 * goes to the stream and to the tab.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { kvdCommand, soloTimeoutFlags, startServer } from '@cluster/conformance/server-process'
import { createKeyspace, createRegistry, type Registry } from '@cluster/fleet'
import { engineVersion } from '@cluster/fleet/internal'
import { connectEtcd2 } from '@cluster/kv-client'
import { systemClock } from '@cluster/prelude/system'
import { agentKeys } from '@cluster/scheduler/internal'
import { endProcessSupervisor } from '@cluster/supervisor'
import { loadableUnit } from '@cluster/unit-manager'
import type { BenchContext } from '../bench.ts'
import { fleetdSocket, spawnFleetd } from '../fleetd-process.ts'
import { forEachConcurrently } from '../for-each-concurrently.ts'

export type ClusterSize = { readonly machines: number; readonly units: number }

export type ConsoleCluster = {
  /** A new one-time link. */
  readonly link: () => Promise<string>
  /** All that `fleetctl console` has written so far. Nearly all of it goes to the browser. */
  readonly sentBytes: () => number
  /** Changes the states of so many units, no faster than `perSecond`. Returns the rate that the store has allowed. */
  readonly churn: (changes: number, perSecond: number) => Promise<number>
}

export const hostName = (index: number): string => `m${index + 1}`
/** These units ask for a disk that no machine has. */
export const waitingUnits = ['waits-1.service', 'waits-2.service'] as const

const startTimeoutMs = 120_000

/** Runs `use` on a new cluster, and removes the cluster afterwards. */
export async function withConsoleCluster<Result>(
  size: ClusterSize,
  { root, folder: parent }: BenchContext,
  use: (cluster: ConsoleCluster) => Promise<Result>,
): Promise<Result> {
  const folder = mkdtempSync(join(parent, 'bench-console-'))
  const store = await startServer({ command: kvdCommand(root), folder, flags: soloTimeoutFlags })
  const kv = connectEtcd2({ endpoints: [store.clientUrl], requestTimeoutMs: 60_000 })
  const children: ChildProcess[] = []
  try {
    const churn = await fill(createRegistry(kv, createKeyspace(), { hasLegacyStates: false }), size)
    const fleetd = spawnFleetd(root, folder, store.clientUrl)
    children.push(fleetd)
    for (const untilMs = performance.now() + startTimeoutMs; !existsSync(fleetdSocket(folder)); ) {
      if (fleetd.exitCode !== null || performance.now() > untilMs)
        throw new Error('fleetd has not started; is it built? npm run build')
      await systemClock.sleep(100)
    }
    const args = ['--endpoint', `unix://${fleetdSocket(folder)}`, 'console', '--no-open']
    const fleetctl = spawn(process.execPath, [join(root, 'apps/fleetctl/dist/fleetctl.cjs'), ...args])
    children.push(fleetctl)
    let errors = ''
    fleetctl.stderr.on('data', (chunk) => {
      errors += chunk
    })
    const lines = createInterface({ input: fleetctl.stdout })[Symbol.asyncIterator]()
    const nextLink = async (): Promise<string> => {
      const { done, value } = await lines.next()
      if (done) throw new Error(`fleetctl console has ended: ${errors}`)
      return value
    }
    await nextLink()
    return await use({
      link() {
        fleetctl.stdin.write('\n')
        return nextLink()
      },
      sentBytes: () => Number(/^wchar: (\d+)/m.exec(readFileSync(`/proc/${fleetctl.pid}/io`, 'utf8'))?.[1]),
      churn,
    })
  } finally {
    await Promise.all(children.map((child) => child.kill('SIGKILL') && once(child, 'exit')))
    await endProcessSupervisor({ directory: join(folder, 'units') })
    await kv[Symbol.asyncDispose]()
    await store.stop('SIGKILL')
    rmSync(folder, { recursive: true, force: true })
  }
}

/** Writes the machines, and templates of up to 50 instances that run, each on another machine. */
async function fill(
  { api, engine, agent }: Registry,
  { machines, units }: ClusterSize,
): Promise<ConsoleCluster['churn']> {
  // The real fleetd is one of the machines.
  const ids = Array.from({ length: machines - 1 }, (_, index) =>
    `${(index + 1).toString(16).padStart(8, '0')}`.repeat(4),
  )
  await forEachConcurrently([...ids.entries()], async ([index, id]) => {
    const metadata = { zone: 'abcd'.charAt(index % 4), rack: `r${index % 40}`, disk: 'ssd' }
    const machine = { id, hostName: hostName(index), publicIp: `10.1.${index >> 8}.${index & 255}`, metadata }
    const versions = { version: '1.0.0', clusterVersion: engineVersion }
    await agent.keys.machine(id).put({ ...machine, ...versions, engineDisabled: true, agentKeys })
  })
  const unitFile = (group: string, disk: string) =>
    loadableUnit(
      `[Unit]\nDescription=Instance %i of ${group}\n[Service]\nExecStart=/opt/${group}/bin/serve --instance %i\nRestart=always\n` +
        `[X-Fleet]\nConflicts=${group}@*.service\nMachineMetadata=disk=${disk}\n`,
    )
  const instances = Math.min(50, Math.ceil(ids.length / 2))
  const runs = Array.from({ length: units - waitingUnits.length }, (_, index) => {
    const group = `app${Math.floor(index / instances)}`
    const name = `${group}@${(index % instances) + 1}.service`
    return { name, ...unitFile(group, 'ssd'), machine: ids[index % ids.length] ?? '' }
  })
  const publish = async ({ name, hash, machine }: (typeof runs)[number], isUp: boolean): Promise<void> => {
    const state = isUp
      ? { activeState: 'active', subState: 'running', report: { startedAtMs: Date.now() } }
      : { activeState: 'activating', subState: 'start' }
    await agent.keys.unitState(name, machine).put({ loadState: 'loaded', machine, hash, ...state })
  }
  await forEachConcurrently(runs, async (run) => {
    await api.createUnit(run, 'launched')
    await engine.schedule(run.name, run.machine)
    await agent.keys.heartbeat(run.name).put(run.machine)
    await publish(run, true)
  })
  for (const name of waitingUnits) await api.createUnit({ name, ...unitFile('waits', 'nvme') }, 'launched')

  let turn = 0
  return async (changes, perSecond) => {
    const startMs = performance.now()
    // A restart is two changes. A prime stride scatters the restarts over the list.
    await forEachConcurrently(Array.from({ length: Math.ceil(changes / 2) }).keys(), async (index) => {
      const run = runs[(++turn * 7919) % runs.length]
      const earlyMs = startMs + (2000 * index) / perSecond - performance.now()
      if (earlyMs > 0) await systemClock.sleep(earlyMs)
      for (const isUp of [false, true]) if (run !== undefined) await publish(run, isUp)
    })
    return (1000 * changes) / (performance.now() - startMs)
  }
}
