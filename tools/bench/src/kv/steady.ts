/** `bench steady`. Claim: a three-member kvd cluster with a million keys has no leader election at 80% of peak load. */
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { BenchContext } from '../bench.ts'
import { readProcessUsage } from '../process-usage.ts'
import { table } from '../table.ts'
import { type LoadOptions, percentile, runLoad } from './load.ts'
import { type BenchServer, launchedKvd, probeKey, startBenchServer } from './peer.ts'
import { fillRequests, putRequests } from './requests.ts'

export type SteadyOptions = { readonly keys: number; readonly minutes: number; readonly connections: number }

/** Fills a new cluster, runs it at peak load and then at 80% of that. Returns the report as Markdown. */
export async function benchSteady(options: SteadyOptions, { root, folder, say }: BenchContext): Promise<string> {
  const base = mkdtempSync(join(folder, 'bench-steady-'))
  try {
    const peer = await startBenchServer({ name: 'kvd', command: launchedKvd(root), isSecure: false, members: 3 }, base)
    return await measure(peer, options, say).finally(peer.stop)
  } finally {
    rmSync(base, { recursive: true, force: true })
  }
}

async function measure(
  { target, pid }: BenchServer,
  { keys, minutes, connections }: SteadyOptions,
  say: BenchContext['say'],
) {
  const space = { keys, valueBytes: 256, perDirectory: 1000 }
  const readTerm = async (): Promise<number> => {
    const answer = await fetch(`http://${target.host}:${target.port}/v2/keys${probeKey}?quorum=true`)
    await answer.text()
    return Number(answer.headers.get('x-raft-term') ?? Number.NaN)
  }
  const rows: (readonly string[])[] = []
  const phase = async (name: string, load: Omit<LoadOptions, 'target' | 'connections'>): Promise<number> => {
    say(`${name} …`)
    const termBefore = await readTerm()
    const { requests, seconds, failures, latenciesMs } = await runLoad({ target, connections, ...load })
    const waits = [percentile(latenciesMs, 0.99), percentile(latenciesMs, 1)]
    const values = [seconds, requests / seconds, ...waits, readProcessUsage(pid).rssBytes / 1e6, failures]
    rows.push([name, ...[...values, (await readTerm()) - termBefore].map((value) => value.toFixed(0))])
    return requests / seconds
  }
  const make = putRequests(target, space)
  await phase('filling', { make: fillRequests(target, space), seconds: 3600, requestsMax: keys })
  const highest = await phase('highest load', { make, seconds: 3 * minutes })
  await phase('80 % of it', { make, seconds: 60 * minutes, perSecond: 0.8 * highest })
  const heads = ['', 'seconds', 'writes per s', 'p99 ms', 'longest ms', 'leader MB', 'failures', 'elections']
  return `**${keys} keys of 256 bytes, ${connections} connections**\n\n${table(heads, rows)}`
}
