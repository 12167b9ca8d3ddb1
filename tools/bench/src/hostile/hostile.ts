/**
 * Claim: thousands of clients that never finish sending, reading or their TLS handshake cost the store less than 400 MB
 * in total. The store serves other clients with a p99 below 100 ms, and returns that memory once it is idle.
 */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { startServer } from '@cluster/conformance/server-process'
import { freePort } from '@cluster/testing/support/free-port'
import type { BenchContext } from '../bench.ts'
import { type LoadTarget, openConnection, percentile } from '../kv/load.ts'
import { launchedKvd } from '../kv/peer.ts'
import { readProcessUsage } from '../process-usage.ts'
import { table } from '../table.ts'
import { type AttackName, attacks } from './attacks.ts'

export type HostileOptions = {
  readonly parts: readonly AttackName[]
  readonly clients: number
  /** The duration of the attack. */
  readonly seconds: number
}

/** A daemon releases memory after 30 s of idleness, and checks every 10 s (docs/decisions/049-memory.md). */
const idleSeconds = 50

/** Runs each attack on a new store, and returns the report as Markdown. */
export async function benchHostile(
  { parts, clients, seconds }: HostileOptions,
  context: BenchContext,
): Promise<string> {
  const rows: (readonly string[])[] = []
  for (const part of parts) {
    const found = await measureAttack(part, clients, seconds, context)
    context.say(`${part}: at most ${megabytes(found.highestBytes)}, others p99 ${found.p99Ms.toFixed(1)} ms`)
    rows.push([
      attacks[part].what,
      megabytes(found.beforeBytes),
      megabytes(found.highestBytes),
      megabytes(found.afterBytes),
      `${found.quietP99Ms.toFixed(1)} ms`,
      `${found.p99Ms.toFixed(1)} ms`,
      `${found.longestMs.toFixed(0)} ms`,
      String(found.failures),
    ])
  }
  const heads = [
    `${clients} clients`,
    'memory before',
    'highest',
    `after ${idleSeconds} s idle`,
    'others: p99 before',
    'p99',
    'longest',
    'failures',
  ]
  return `**Attacking clients, and small reads and writes of other clients at the same time**\n\n${table(heads, rows)}`
}

type Found = {
  readonly beforeBytes: number
  readonly highestBytes: number
  readonly afterBytes: number
  /** The baseline p99, before the attack. */
  readonly quietP99Ms: number
  readonly p99Ms: number
  readonly longestMs: number
  readonly failures: number
}

async function measureAttack(
  part: AttackName,
  clients: number,
  seconds: number,
  context: BenchContext,
): Promise<Found> {
  const { writesLarge } = attacks[part]
  const folder = mkdtempSync(join(context.folder, 'bench-hostile-'))
  const tlsPort = await freePort()
  const tls = part === 'handshakes' ? certificate(folder) : []
  const alsoListen = part === 'handshakes' ? [`https://127.0.0.1:${tlsPort}`] : []
  const server = await startServer({ command: launchedKvd(context.root), folder, flags: tls, alsoListen })
  const target: LoadTarget = { host: server.host, port: server.port }
  const memory = (): number => readProcessUsage(server.pid).rssBytes
  try {
    if (writesLarge === 'before') await writeLarge(target)
    const beforeBytes = memory()
    let highestBytes = 0
    const sampling = setInterval(() => {
      highestBytes = Math.max(highestBytes, memory())
    }, 20)
    const quiet = await workWhile(target, () => pause(seconds))
    const port = part === 'handshakes' ? tlsPort : server.port
    const program = fileURLToPath(new URL('./hostile-clients.js', import.meta.url))
    const attackers = spawn(process.execPath, [program, server.host, String(port), part, String(clients)], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const gone = once(attackers, 'exit')
    const others = await workWhile(target, async () => {
      await Promise.race([once(attackers.stdout, 'data'), gone])
      if (writesLarge === 'meanwhile') await writeLarge(target)
      await pause(seconds)
    })
    clearInterval(sampling)
    attackers.stdin.end()
    await gone
    await pause(idleSeconds)
    return {
      beforeBytes,
      highestBytes,
      afterBytes: memory(),
      quietP99Ms: percentile(quiet.latenciesMs, 0.99),
      p99Ms: percentile(others.latenciesMs, 0.99),
      longestMs: others.latenciesMs.at(-1) ?? Number.NaN,
      failures: others.failures,
    }
  } finally {
    await server.stop()
    rmSync(folder, { recursive: true, force: true })
  }
}

const put = ({ host, port }: LoadTarget, key: string, value: string): Buffer =>
  Buffer.from(
    `PUT /v2/keys/${key} HTTP/1.1\r\nHost: ${host}:${port}\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: ${value.length + 6}\r\n\r\nvalue=${value}`,
    'latin1',
  )

async function writeLarge(target: LoadTarget): Promise<void> {
  const wire = await openConnection(target)
  await wire.ask(put(target, 'bench-large', 'x'.repeat(10_000_000)))
  wire.close()
}

/** Until `something` resolves, four connections write and read a small key, each up to 100 times per second. */
async function workWhile(
  target: LoadTarget,
  something: () => Promise<void>,
): Promise<{ readonly latenciesMs: Float64Array; readonly failures: number }> {
  const latencies: number[] = []
  let failures = 0
  let isOver = false
  const requests = [
    put(target, 'bench-small', 'small'),
    Buffer.from(`GET /v2/keys/bench-small HTTP/1.1\r\nHost: ${target.host}\r\n\r\n`, 'latin1'),
  ] as const
  const work = async (): Promise<void> => {
    const wire = await openConnection(target)
    for (let at = 0; !isOver; at++) {
      const startMs = performance.now()
      const status = await wire.ask(at % 2 === 0 ? requests[0] : requests[1])
      latencies.push(performance.now() - startMs)
      if (status === 0 || status >= 400) failures++
      if (status === 0) return
      await pause(0.01)
    }
    wire.close()
  }
  const all = Promise.all(Array.from({ length: 4 }, work))
  await something()
  isOver = true
  await all
  return { latenciesMs: Float64Array.from(latencies).sort(), failures }
}

/** Creates a throwaway certificate, and returns the flags that use it. */
function certificate(folder: string): readonly string[] {
  const [key, cert] = [join(folder, 'server.key'), join(folder, 'server.crt')]
  const subject = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=IP:127.0.0.1']
  const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2']
  execFileSync('openssl', ['req', '-x509', ...kind, ...subject, '-keyout', key, '-out', cert], { stdio: 'ignore' })
  return ['--cert-file', cert, '--key-file', key]
}

const pause = (seconds: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, seconds * 1000))
const megabytes = (bytes: number): string => `${Math.round(bytes / 1e6)} MB`
