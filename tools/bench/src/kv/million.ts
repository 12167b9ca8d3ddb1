/**
 * Claim: a million keys cost no more memory than in etcd, a restart takes no longer, and no request waits for 100 ms
 * while snapshots are taken. A probe asks for one small key all the time; its longest wait is the longest stall.
 */
import { readProcessUsage } from '../process-usage.ts'
import { openConnection, percentile, runLoad } from './load.ts'
import { type BenchServer, probeKey, type ServerCommand, startBenchServer } from './peer.ts'
import { fillRequests, getRequests, type KeySpace } from './requests.ts'

export type MillionKeysResult = {
  readonly peer: string
  readonly keys: number
  readonly fillPerSecond: number
  readonly rssBytes: number
  readonly rssAfterRestartBytes: number
  readonly restartSeconds: number
  /** The probe's longest latency while the keys were written, including snapshots. */
  readonly stallMs: number
  readonly probeP99Ms: number
  readonly failures: number
}

export async function measureMillionKeys(
  command: ServerCommand,
  folder: string,
  space: KeySpace,
  say: (line: string) => void,
): Promise<MillionKeysResult> {
  const first = await startBenchServer(command, folder)
  const probe = probeWhile(first)
  const fill = await runLoad({
    target: first.target,
    connections: 64,
    make: fillRequests(first.target, space),
    seconds: 1800,
    requestsMax: space.keys,
  })
  const waits = await probe.stop()
  const { rssBytes } = readProcessUsage(first.pid)
  say(`${command.name}: ${space.keys} keys in ${fill.seconds.toFixed(0)} s, ${Math.round(rssBytes / 1e6)} MB`)
  await first.stop()
  const startMs = performance.now()
  const second = await startBenchServer(command, folder)
  const restartSeconds = (performance.now() - startMs) / 1000
  const check = await runLoad({
    target: second.target,
    connections: 8,
    make: getRequests(second.target, space),
    seconds: 60,
    requestsMax: 10_000,
  })
  const after = readProcessUsage(second.pid).rssBytes
  await second.stop()
  return {
    peer: command.name,
    keys: space.keys,
    fillPerSecond: fill.requests / fill.seconds,
    rssBytes,
    rssAfterRestartBytes: after,
    restartSeconds,
    stallMs: waits.at(-1) ?? 0,
    probeP99Ms: percentile(waits, 0.99),
    failures: fill.failures + check.failures,
  }
}

/** Reads one key repeatedly on a separate connection. `stop` returns the sorted latencies. */
function probeWhile({ target }: BenchServer): { readonly stop: () => Promise<Float64Array> } {
  let isOn = true
  const request = Buffer.from(`GET /v2/keys${probeKey} HTTP/1.1\r\nHost: ${target.host}\r\n\r\n`, 'latin1')
  const asked = (async () => {
    const wire = await openConnection(target)
    const waits: number[] = []
    while (isOn) {
      const beganMs = performance.now()
      if ((await wire.ask(request)) === 0) break
      waits.push(performance.now() - beganMs)
      await new Promise((resolve) => setTimeout(resolve, 1))
    }
    wire.close()
    return Float64Array.from(waits).sort()
  })()
  return {
    stop: () => {
      isOn = false
      return asked
    },
  }
}
