/**
 * Claims, as multiples of etcd 3.4's rate on the same disk with the same client:
 *
 * - 64 connections, one member: PUT 1.7, GET 1.4
 * - 64 connections, three members: PUT 1.5, quorum GET 2
 * - one connection, one or three members: PUT 0.9, quorum GET 1
 *
 * Rounds are interleaved, so that background load affects both servers equally. Medians are compared.
 */

import { readProcessUsage } from '../process-usage.ts'
import { median } from '../statistics.ts'
import { type LoadResult, percentile, type RequestMaker, runLoad } from './load.ts'
import type { BenchServer, ServerName } from './peer.ts'
import { fillRequests, getRequests, type KeySpace, prebuildRequests, putRequests } from './requests.ts'

export const operations = ['PUT', 'GET', 'quorum GET'] as const
type Operation = (typeof operations)[number]

const requestsOf: Readonly<Record<Operation, typeof putRequests>> = {
  PUT: putRequests,
  GET: getRequests,
  'quorum GET': (target, space) => getRequests(target, space, '?quorum=true'),
}

export type RoundResult = {
  readonly peer: ServerName
  readonly operation: Operation
  readonly connections: number
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
  readonly p999Ms: number
  readonly cpuMicros: number
  readonly mainMicros: number
  readonly rssBytes: number
  readonly failures: number
}

export type ThroughputOptions = {
  readonly peers: readonly BenchServer[]
  readonly space: KeySpace
  readonly connections: number
  readonly seconds: number
  readonly rounds: number
  readonly say: (line: string) => void
}

/** Fills the key space, warms both up, then measures each operation in interleaved rounds. */
export async function measureThroughput(options: ThroughputOptions): Promise<readonly RoundResult[]> {
  const { peers, space, connections, seconds, rounds, say } = options
  for (const { name, target } of peers) {
    say(`${name}: ${space.keys} keys`)
    await runLoad({
      target,
      connections: 64,
      make: fillRequests(target, space),
      seconds: 600,
      requestsMax: space.keys,
    })
    for (const operation of operations)
      await runLoad({ target, connections, make: requestsOf[operation](target, space), seconds: 2 })
  }
  const found: RoundResult[] = []
  // A round of writes leaves a snapshot and writeback to the next. In this order, both servers inherit them equally.
  for (const operation of operations) {
    for (let round = 1; round <= rounds; round += 1) {
      for (const peer of peers) {
        const make = prebuildRequests(requestsOf[operation](peer.target, space), space)
        const one = await measureRound(peer, operation, make, connections, seconds)
        found.push(one)
        say(`round ${round} ${operation} ${peer.name}: ${Math.round(one.perSecond)}/s, p99 ${one.p99Ms.toFixed(2)} ms`)
      }
    }
  }
  return found
}

async function measureRound(
  { name, pid, target }: BenchServer,
  operation: Operation,
  make: RequestMaker,
  connections: number,
  seconds: number,
): Promise<RoundResult> {
  const before = readProcessUsage(pid)
  const result: LoadResult = await runLoad({ target, connections, make, seconds })
  const after = readProcessUsage(pid)
  return {
    peer: name,
    operation,
    connections,
    perSecond: result.requests / result.seconds,
    p50Ms: percentile(result.latenciesMs, 0.5),
    p99Ms: percentile(result.latenciesMs, 0.99),
    p999Ms: percentile(result.latenciesMs, 0.999),
    cpuMicros: ((after.cpuSeconds - before.cpuSeconds) / result.requests) * 1e6,
    mainMicros: ((after.mainThreadSeconds - before.mainThreadSeconds) / result.requests) * 1e6,
    rssBytes: after.rssBytes,
    failures: result.failures,
  }
}

/** The medians of the rounds of one peer and operation. */
export function medianRound(
  rounds: readonly RoundResult[],
  peer: ServerName,
  operation: Operation,
): Omit<RoundResult, 'failures'> {
  const own = rounds.filter((one) => one.peer === peer && one.operation === operation)
  const of = (pick: (round: RoundResult) => number): number => median(own.map(pick))
  return {
    peer,
    operation,
    connections: own[0]?.connections ?? 0,
    perSecond: of((one) => one.perSecond),
    p50Ms: of((one) => one.p50Ms),
    p99Ms: of((one) => one.p99Ms),
    p999Ms: of((one) => one.p999Ms),
    cpuMicros: of((one) => one.cpuMicros),
    mainMicros: of((one) => one.mainMicros),
    rssBytes: of((one) => one.rssBytes),
  }
}
