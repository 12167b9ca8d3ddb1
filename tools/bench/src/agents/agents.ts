/**
 * Claim: an idle machine sends almost no requests to the store or to systemd, regardless of the cluster size. A few
 * machines run a real fleetd. The others are simulated clients that send heartbeats, refresh unit states, and watch. In
 * the part `aloud`, heartbeats are writes that notify all watchers, as in the original fleet. In the other parts they
 * are TTL refreshes that notify no watcher: on kvd, and on etcd through each of its APIs.
 */
import { once, setMaxListeners } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { etcdCommand, kvdCommand, type ServerProcess, startServer } from '@cluster/conformance/server-process'
import { createKeyspace, createRegistry, type Registry } from '@cluster/fleet'
import type { Kv } from '@cluster/kv'
import { connectEtcd2, type EtcdStore } from '@cluster/kv-client'
import { connectEtcd3 } from '@cluster/kv-client/v3'
import { systemClock, systemRandom } from '@cluster/prelude/system'
import { createFakeSystemd, type FakeSystemd, startTestDaemon } from '@cluster/testing'
import { loadableUnit, type UnitManager } from '@cluster/unit-manager'
import type { BenchContext } from '../bench.ts'
import { forEachConcurrently } from '../for-each-concurrently.ts'
import { readProcessUsage } from '../process-usage.ts'
import { table } from '../table.ts'

export const agentBenchCases = ['refresh', 'aloud', 'etcd-v2', 'etcd-v3'] as const
export type AgentBenchCase = (typeof agentBenchCases)[number]

export type AgentsOptions = {
  readonly parts: readonly AgentBenchCase[]
  readonly machines: number
  readonly units: number
  readonly seconds: number
}

const wholeDaemons = 5
/** The intervals are fleetd's. The TTLs are longer, because registering all machines takes minutes. */
const [ttlSeconds, beatMs] = [1200, 5000 / 3]
const [stateTtlSeconds, stateRefreshMs] = [1201, 96_000]

type Counts = { reads: number; heard: number; lists: number }

/** Measures each part on a new store, and returns the report as Markdown. */
export async function benchAgents(options: AgentsOptions, context: BenchContext): Promise<string> {
  const rows: (readonly string[])[] = []
  for (const part of options.parts) rows.push([part, ...(await measure(part, options, context))])
  const { machines, units, seconds } = options
  const heads = ['beats', 'reads', 'news heard', 'listings of systemd', 'requests to the store', 'its processor time']
  return `**${machines} machines, ${units} units, ${seconds} s in which nothing changes; for each machine and minute, for the store per second**\n\n${table(heads, rows)}`
}

async function measure(
  part: AgentBenchCase,
  { machines, units, seconds }: AgentsOptions,
  context: BenchContext,
): Promise<readonly string[]> {
  const folder = mkdtempSync(join(context.folder, 'bench-agents-'))
  const isEtcd = part === 'etcd-v2' || part === 'etcd-v3'
  const server = await startServer({ command: isEtcd ? etcdCommand : kvdCommand(context.root), folder })
  const stop = new AbortController()
  setMaxListeners(0, stop.signal)
  const stores: EtcdStore[] = []
  const connect = (): EtcdStore => {
    const options = { endpoints: [server.clientUrl], requestTimeoutMs: 10_000 }
    const store = part === 'etcd-v3' ? connectEtcd3(options) : connectEtcd2({ ...options, probeMs: 2500 })
    stores.push(store)
    return store
  }
  const ids = Array.from({ length: machines }, (_, index) => index.toString(16).padStart(32, '0'))
  const running: Promise<unknown>[] = []
  try {
    const registry = createRegistry(connect(), createKeyspace())
    await fill(registry, ids, units)
    context.say(`${part}: ${units} units are placed`)
    const played = ids.slice(wholeDaemons).map((id, index) => {
      const own = unitNames(units).filter((_, unit) => unit % machines === index + wholeDaemons)
      return playMachine(connect(), id, own, part)
    })
    await forEachConcurrently(played, ({ arrive }) => arrive())
    for (const { run } of played) running.push(run(stop.signal))
    const counts: Counts = { reads: 0, heard: 0, lists: 0 }
    const daemons = await Promise.all(
      ids.slice(0, wholeDaemons).map((id) => runDaemon(connect(), id, counts, stop.signal)),
    )
    running.push(...daemons.map(({ ended }) => ended))
    while (daemons.some(({ machine }) => machine.upNames().length === 0)) await systemClock.sleep(100)
    // Waits until the daemons' initial unit states have reached all watchers.
    await systemClock.sleep(10_000)
    context.say(`${part}: measuring`)
    const before = {
      ...counts,
      requests: await requestsTo(server),
      cpuSeconds: readProcessUsage(server.pid).cpuSeconds,
    }
    await systemClock.sleep(seconds * 1000)
    const perMinute = (count: number): string => ((count * 60) / seconds / wholeDaemons).toFixed(1)
    const share = (readProcessUsage(server.pid).cpuSeconds - before.cpuSeconds) / seconds
    const requests = ((await requestsTo(server)) - before.requests) / seconds
    return [
      perMinute(counts.reads - before.reads),
      perMinute(counts.heard - before.heard),
      perMinute(counts.lists - before.lists),
      requests.toFixed(0),
      `${(share * 1000).toFixed(0)} ms`,
    ]
  } finally {
    await end(stop, running, stores, server)
    rmSync(folder, { recursive: true, force: true })
  }
}

/** The number of v2 and v3 requests so far, from the store's metrics. */
async function requestsTo({ clientUrl }: ServerProcess): Promise<number> {
  const text = await (await fetch(`${clientUrl}/metrics`)).text()
  const counts = text.matchAll(/^(?:etcd_http_received_total|grpc_server_started_total)\{.*\} (\S+)$/gm)
  return [...counts].reduce((sum, [, count]) => sum + Number(count), 0)
}

const unitNames = (units: number): readonly string[] => Array.from({ length: units }, (_, index) => `u${index}.service`)

/** Creates all units with the target state `launched`, and schedules each on a machine. */
async function fill({ api, engine }: Registry, ids: readonly string[], units: number): Promise<void> {
  const content = loadableUnit('[Service]\nExecStart=/bin/sleep infinity\n')
  await forEachConcurrently([...unitNames(units).entries()], async ([index, name]) => {
    await api.createUnit({ name, ...content }, 'launched')
    await engine.schedule(name, ids[index % ids.length] ?? '')
  })
}

type PlayedMachine = {
  /** Registers the machine, and reports its units as running. */
  readonly arrive: () => Promise<void>
  readonly run: (signal: AbortSignal) => Promise<unknown>
}

/** Simulates the store traffic of an idle machine. */
function playMachine(kv: Kv, id: string, units: readonly string[], part: AgentBenchCase): PlayedMachine {
  const keyspace = createKeyspace()
  const { agent } = createRegistry(kv, keyspace)
  const machine = { id, publicIp: '', metadata: {}, engineDisabled: true, version: '1.0.0' }
  const state = { loadState: 'loaded', activeState: 'active', subState: 'running', machine: id, hash: '0'.repeat(40) }
  const every = async (ms: number, signal: AbortSignal, act: () => Promise<unknown>): Promise<void> => {
    await systemClock.sleep(ms * systemRandom.next(), signal)
    while (!signal.aborted) {
      await act().catch(() => undefined)
      await systemClock.sleep(ms, signal)
    }
  }
  const hear = async (signal: AbortSignal): Promise<void> => {
    const { revision } = await kv.range(keyspace.machine(id))
    for await (const _events of kv.watch(keyspace.prefix, revision, signal));
  }
  const beat = (): Promise<unknown> =>
    part === 'aloud'
      ? agent.writeMachine(machine, ttlSeconds, { kind: 'present' })
      : agent.refreshMachine(machine, ttlSeconds)
  let next = 0
  const refreshUnit = async (): Promise<void> => {
    const unit = units[next++ % units.length]
    if (unit === undefined) return
    await agent.refreshState(unit, state, stateTtlSeconds)
    await agent.keys.heartbeat(unit).refresh(id, stateTtlSeconds)
  }
  return {
    async arrive() {
      await agent.writeMachine(machine, ttlSeconds, { kind: 'absent' })
      for (const unit of units) {
        await agent.publishState(unit, state, stateTtlSeconds)
        await agent.keys.heartbeat(unit).put(id, { ttlSeconds: stateTtlSeconds })
      }
    },
    run: (signal) =>
      Promise.all([
        every(beatMs, signal, beat),
        every(stateRefreshMs / Math.max(1, units.length), signal, refreshUnit),
        every(1000, signal, () => hear(signal)),
      ]),
  }
}

/** Runs a real fleetd with a fake systemd. */
async function runDaemon(
  kv: Kv,
  id: string,
  counts: Counts,
  signal: AbortSignal,
): Promise<{ readonly machine: FakeSystemd; readonly ended: Promise<void> }> {
  const machine = createFakeSystemd()
  const units = machine.open()
  const daemon = await startTestDaemon({
    kv: {
      ...kv,
      range: (...given) => {
        counts.reads += 1
        return kv.range(...given)
      },
      get: (...given) => {
        counts.reads += 1
        return kv.get(...given)
      },
      watch: async function* (...given) {
        for await (const events of kv.watch(...given)) {
          counts.heard += events.length
          yield events
        }
      },
    },
    units: listed(units, counts),
    machine: { id },
    clock: systemClock,
    random: systemRandom,
  })
  return { machine, ended: once(signal, 'abort').then(daemon.close) }
}

const listed = (units: UnitManager, counts: Counts): UnitManager => ({
  ...units,
  list: () => {
    counts.lists += 1
    return units.list()
  },
})

async function end(
  stop: AbortController,
  running: readonly unknown[],
  stores: readonly EtcdStore[],
  server: ServerProcess,
): Promise<void> {
  stop.abort()
  await server.stop('SIGKILL')
  await Promise.allSettled(running)
  await Promise.all(stores.map((store) => store[Symbol.asyncDispose]()))
}
