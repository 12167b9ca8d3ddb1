/** `bench kv`: our store beside Debian's etcd 3.4, v2 API, durable, same client, same run. */
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { BenchContext } from '../bench.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'
import { measureFailoverMs } from './failover.ts'
import { measureMillionKeys } from './million.ts'
import { type BenchServer, serverCommands, startBenchServer } from './peer.ts'
import type { KeySpace } from './requests.ts'
import { measureThroughput, medianRound, operations, type RoundResult } from './throughput.ts'
import { measureWatchers } from './watchers.ts'

export type KvBenchOptions = {
  readonly parts: readonly KvBenchCase[]
  readonly rounds: number
  readonly seconds: number
  readonly connections: number
  readonly keys: number
  readonly watchers: number
  /** Whether clients connect over TLS. */
  readonly isSecure: boolean
  /** The number of members in each cluster. */
  readonly members: number
  /** The root of another built checkout, whose kvd is measured instead of etcd. */
  readonly baseline?: string | undefined
}

export const kvBenchCases = ['throughput', 'latency', 'million', 'watchers', 'failover'] as const
export type KvBenchCase = (typeof kvBenchCases)[number]

/** The parts of the benchmark that support this cluster size. */
export const kvBenchCasesFor = (members: number): readonly KvBenchCase[] =>
  kvBenchCases.filter((part) => (part === 'failover' ? members >= 3 : members === 1 || part !== 'million'))

const small: KeySpace = { keys: 10_000, valueBytes: 256, perDirectory: 1000 }

/**
 * Returns the report as Markdown. Data directories are created below the context's `folder`, which selects the disk.
 */
export async function benchKv(options: KvBenchOptions, { root, folder, say }: BenchContext): Promise<string> {
  const sections: string[] = []
  const commands = serverCommands(root, options, options.baseline)
  const withPeers = async <Value>(work: (peers: readonly BenchServer[]) => Promise<Value>): Promise<Value> => {
    const base = mkdtempSync(join(folder, 'bench-kv-'))
    const peers: BenchServer[] = []
    try {
      for (const command of commands) peers.push(await startBenchServer(command, join(base, command.name)))
      return await work(peers)
    } finally {
      for (const peer of peers) await peer.stop()
      rmSync(base, { recursive: true, force: true })
    }
  }
  if (options.parts.includes('throughput')) {
    const { rounds, seconds, connections } = options
    const found = await withPeers((peers) =>
      measureThroughput({ peers, space: small, connections, seconds, rounds, say }),
    )
    sections.push(throughputSection(found, `${connections} connections, ${rounds} rounds of ${seconds} s`))
  }
  if (options.parts.includes('latency')) {
    const { rounds } = options
    const found = await withPeers((peers) =>
      measureThroughput({ peers, space: small, connections: 1, seconds: 2, rounds, say }),
    )
    sections.push(throughputSection(found, `1 connection, ${rounds} rounds of 2 s`))
  }
  if (options.parts.includes('million')) sections.push(await millionSection(options, commands, folder, say))
  if (options.parts.includes('watchers')) {
    const rows: (readonly string[])[] = []
    for (const command of commands) {
      const base = mkdtempSync(join(folder, 'bench-kv-'))
      const peer = await startBenchServer(command, base)
      try {
        const one = await measureWatchers(peer, options.watchers)
        say(`${one.peer}: last of ${one.watchers} watchers after ${one.lastMs.toFixed(0)} ms`)
        rows.push([one.peer, kilobytes(one.bytesEach), ms(one.firstMs), ms(one.lastMs)])
      } finally {
        await peer.stop()
        rmSync(base, { recursive: true, force: true })
      }
    }
    sections.push(
      `**${options.watchers} watchers of one key**\n\n${table(['server', 'memory each', 'first gets the event', 'last gets the event'], rows)}`,
    )
  }
  if (options.parts.includes('failover')) {
    const found = new Map(commands.map(({ name }) => [name, [] as number[]]))
    for (let round = 1; round <= options.rounds; round += 1) {
      await withPeers(async (peers) => {
        for (const peer of peers) found.get(peer.name)?.push(await measureFailoverMs(peer))
      })
      say(`round ${round} of killed leaders`)
    }
    const rows = [...found].map(([name, all]) => [name, ...[Math.min(...all), median(all), Math.max(...all)].map(ms)])
    const title = `First write after kill -9 of the leader, ${options.rounds} rounds`
    sections.push(`**${title}**\n\n${table(['server', 'shortest', 'median', 'longest'], rows)}`)
  }
  return sections.join('\n\n')
}

async function millionSection(
  { keys }: KvBenchOptions,
  commands: ReturnType<typeof serverCommands>,
  folder: string,
  say: (line: string) => void,
): Promise<string> {
  const rows: (readonly string[])[] = []
  for (const command of commands) {
    const base = mkdtempSync(join(folder, 'bench-kv-'))
    try {
      const one = await measureMillionKeys(command, base, { keys, valueBytes: 256, perDirectory: 1000 }, say)
      rows.push([
        one.peer,
        `${Math.round(one.fillPerSecond)}/s`,
        megabytes(one.rssBytes),
        megabytes(one.rssAfterRestartBytes),
        `${one.restartSeconds.toFixed(1)} s`,
        ms(one.probeP99Ms),
        ms(one.stallMs),
        String(one.failures),
      ])
    } finally {
      rmSync(base, { recursive: true, force: true })
    }
  }
  const heads = ['server', 'filled at', 'memory', 'after restart', 'restart', 'probe p99', 'longest stall', 'failures']
  return `**${keys} keys of 256 bytes, with a probe while they are written**\n\n${table(heads, rows)}`
}

function throughputSection(rounds: readonly RoundResult[], what: string): string {
  const failures = rounds.reduce((sum, one) => sum + one.failures, 0)
  const rows = operations.flatMap((operation) => {
    const [reference, kvd] = [...new Set(rounds.map(({ peer }) => peer))].map((peer) =>
      medianRound(rounds, peer, operation),
    )
    if (reference === undefined || kvd === undefined) return []
    return [reference, kvd].map((one) => [
      operation,
      one.peer,
      String(Math.round(one.perSecond)),
      one === reference ? '1' : (kvd.perSecond / reference.perSecond).toFixed(2),
      ms(one.p50Ms),
      ms(one.p99Ms),
      ms(one.p999Ms),
      one.cpuMicros.toFixed(0),
      one.mainMicros.toFixed(1),
      megabytes(one.rssBytes),
    ])
  })
  const heads = ['', 'server', 'per s', 'ratio', 'p50', 'p99', 'p99.9', 'CPU µs', 'main thread µs', 'memory']
  return `**${what}, 256-byte values, durable; medians; ${failures} failures**\n\n${table(heads, rows)}`
}

const ms = (value: number): string => `${value.toFixed(2)} ms`
const megabytes = (bytes: number): string => `${Math.round(bytes / 1e6)} MB`
const kilobytes = (bytes: number): string => `${(bytes / 1024).toFixed(1)} KB`
