/**
 * Claim: 1,000 machines with 10,000 units work on one store, and recover after all lose power. Three machines can run
 * the engine and read the whole registry. The others use `agent_view = slice`, except in the part `whole`.
 */
import { createKeyspace, createRegistry } from '@cluster/fleet'
import { loadableUnit } from '@cluster/unit-manager'
import type { BenchContext } from '../bench.ts'
import { readProcessUsage } from '../process-usage.ts'
import { table } from '../table.ts'
import type { GroupStatus, MachineGroup, OperationCounts } from './machines.ts'
import { openRealTestbed, openVirtualTestbed, type Testbed } from './sites.ts'

export const scaleBenchCases = ['virtual', 'real', 'whole'] as const

export type ScaleOptions = {
  readonly parts: readonly (typeof scaleBenchCases)[number][]
  readonly machines: number
  readonly units: number
  /** `agent_ttl` in seconds, to be raised on a host too slow for all heartbeats. Absent: fleetd's default. */
  readonly ttl?: number | undefined
}

export type PhaseResult = OperationCounts & {
  readonly name: string
  /** The duration of the phase; `undefined` if it timed out. */
  readonly seconds: number | undefined
  /** Processor time and memory of each process. */
  readonly costs: ReadonlyMap<string, string>
}

const engines = 3
const bootMs = 30_000
const idleMs = 20_000
const giveUpMs = 600_000
const counts = ['placements', 'starts', 'reads', 'writes', 'events'] as const

export async function benchScale({ parts, ttl, ...size }: ScaleOptions, context: BenchContext): Promise<string> {
  const reports: string[] = []
  for (const part of parts) {
    await using site = part === 'real' ? await openRealTestbed(context) : openVirtualTestbed()
    // A thousand copies of the whole registry do not fit into one process.
    const share = part === 'whole' ? 0.1 : 1
    const [machines, units] = [Math.max(engines + 2, Math.ceil(size.machines * share)), Math.ceil(size.units * share)]
    const rows: (readonly string[])[] = []
    for await (const phase of runScalePhases(site, {
      machines,
      units,
      ttl,
      agentView: part === 'whole' ? 'cluster' : 'slice',
      say: context.say,
    })) {
      const time = phase.seconds === undefined ? `NOT DONE after ${giveUpMs / 1000} s` : `${phase.seconds.toFixed(1)} s`
      const row = [phase.name, time, ...counts.map((count) => `${phase[count]}`), ...phase.costs.values()]
      context.say(`${part}: ${row.join(' | ')}`)
      rows.push(row)
    }
    const heads = ['', 'time', ...counts, ...site.processes().keys()]
    reports.push(
      `**${part}: ${machines} machines, ${units} units, agent_ttl ${ttl ?? 'as by default'}; for processes: processor time, memory**\n\n${table(heads, rows)}`,
    )
  }
  return reports.join('\n\n')
}

type Play = Omit<ScaleOptions, 'parts'> & {
  readonly agentView: 'cluster' | 'slice'
  /** Called with progress messages during a long phase. */
  readonly say?: (line: string) => void
}

/**
 * Runs a cluster through all phases. A phase ends when every machine is registered and every unit runs exactly once.
 */
export async function* runScalePhases(
  site: Testbed,
  { machines, units, ttl, agentView, say }: Play,
): AsyncGenerator<PhaseResult> {
  const everyMs = 1000 / site.startsPerSecondMax
  let groups: readonly MachineGroup[] = []
  const boot = async (bootId: string, withinMs: number): Promise<void> => {
    const count = machines - engines
    groups = [
      site.boot(`${engines} engines`, {
        first: 0,
        count: engines,
        agentView: 'cluster',
        agentTtlSeconds: ttl,
        bootId,
        withinMs: 0,
      }),
      site.boot(`${count} agents`, {
        first: engines,
        count,
        agentView,
        agentTtlSeconds: ttl,
        bootId,
        withinMs,
      }),
    ]
  }
  const census = (): Promise<readonly GroupStatus[]> => Promise.all(groups.map((group) => group.census()))

  async function phase(
    name: string,
    wanted: Omit<ScaleOptions, 'parts'>,
    act: () => Promise<unknown>,
  ): Promise<PhaseResult> {
    const before = await census()
    const used = new Map(Array.from(site.processes().values(), (pid) => [pid, readProcessUsage(pid).cpuSeconds]))
    const startMs = site.nowMs()
    const isDone = (all: readonly GroupStatus[]): boolean => {
      const running = all.flatMap((group) => group.running)
      return (
        sum(all, 'registered') === wanted.machines &&
        running.length === wanted.units &&
        new Set(running).size === wanted.units
      )
    }
    await act()
    let after = await census()
    for (let look = 1; !isDone(after) && site.nowMs() - startMs < giveUpMs; look++) {
      await site.pass(500)
      after = await census()
      if (look % 20 === 0) say?.(`${name}: ${progressOf(after)}`)
    }
    const work: OperationCounts = { placements: 0, starts: 0, reads: 0, writes: 0, events: 0 }
    for (const count of counts) work[count] = sum(after, count) - sum(before, count)
    const costs = Array.from(site.processes(), ([what, pid]) => {
      const { cpuSeconds, rssBytes } = readProcessUsage(pid)
      return [what, `${(cpuSeconds - (used.get(pid) ?? 0)).toFixed(1)} s, ${Math.round(rssBytes / 1e6)} MB`] as const
    })
    return {
      ...work,
      name,
      seconds: isDone(after) ? (site.nowMs() - startMs) / 1000 : undefined,
      costs: new Map(costs),
    }
  }

  yield await phase(`machines boot within ${bootMs / 1000} s`, { machines, units: 0 }, () => boot('first', bootMs))
  yield await phase('all units are started', { machines, units }, async () => {
    const { api } = createRegistry(site.kv, createKeyspace())
    const firstMs = site.nowMs()
    for (let at = 0; at < units; at++) {
      const earlyMs = firstMs + at * everyMs - site.nowMs()
      if (earlyMs > 0) await site.pass(earlyMs)
      const content = loadableUnit(`[Service]\nExecStart=/usr/bin/app${at % 100}\n`)
      await api.createUnit({ name: `app${at % 100}@${at}.service`, ...content }, 'launched')
    }
  })
  // Waits for the last unit states to be published.
  await site.pass(5000)
  yield await phase('nothing changes', { machines, units }, () => site.pass(idleMs))
  yield await phase('one machine is lost', { machines: machines - 1, units }, async () => groups.at(-1)?.powerOff(1))
  await site.cutPower()
  groups = []
  const withinMs = Math.max(bootMs, units * everyMs)
  const name = `power cut of all; they boot within ${withinMs / 1000} s`
  yield await phase(name, { machines, units }, () => boot('second', withinMs))
}

const progressOf = (all: readonly GroupStatus[]): string =>
  [
    `${sum(all, 'registered')} machines`,
    `${all.flatMap(({ running }) => running).length} instances`,
    ...all.flatMap(({ complaints }) => Object.entries(complaints).map(([message, count]) => `${count} × ${message}`)),
  ].join(', ')

const sum = (all: readonly GroupStatus[], count: keyof OperationCounts | 'registered'): number =>
  all.reduce((total, group) => total + group[count], 0)
