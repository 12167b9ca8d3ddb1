/**
 * `bench kv3`: our store beside etcd 3.5 through the v3 API; one member, durable, same client, same run. Rounds are
 * interleaved, so that background load affects both servers equally. Medians are compared.
 */
import { execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { loadavg } from 'node:os'
import { join } from 'node:path'
import { kubernetesSkipReason, startControlPlane } from '@cluster/conformance/kubernetes/control-plane'
import { runWorkload } from '@cluster/conformance/kubernetes/workload'
import { etcdCommand, type ServerProcess, type StartOptions, startServer } from '@cluster/conformance/server-process'
import { createEtcdApi, type EtcdApi, etcdMethods, prefixRangeEnd } from '@cluster/etcd-api'
import { createGrpcClient } from '@cluster/grpc'
import type { BenchContext } from '../bench.ts'
import { forEachConcurrently } from '../for-each-concurrently.ts'
import type { LoadTarget } from '../kv/load.ts'
import { launchedKvd, secureListener } from '../kv/peer.ts'
import { readProcessUsage } from '../process-usage.ts'
import { median } from '../statistics.ts'
import { table } from '../table.ts'
import { type Load, LoadConnection, prefixed, runLoad } from './load.ts'

export const kv3BenchCases = ['put', 'range', 'page', 'watch', 'tls', 'million', 'kubernetes'] as const
type Kv3BenchCase = (typeof kv3BenchCases)[number]

export type Kv3BenchOptions = Readonly<Record<'rounds' | 'seconds' | 'keys' | 'watchers' | 'objects', number>> & {
  readonly parts: readonly Kv3BenchCase[]
}

type Peer = ServerProcess & { readonly api: EtcdApi; readonly folder: string; readonly target: LoadTarget }
type Round = { readonly count: number; readonly failures: number; readonly seconds: number }
type Rate = {
  readonly part: Kv3BenchCase
  readonly title: string
  readonly run: (peer: Peer, seconds: number) => Promise<Round>
  /** The load of small calls, which also runs over TLS and on a bare `node:http2`. */
  readonly smallCalls?: Load | undefined
}

const keyOf = (prefix: string, at: number): Buffer => Buffer.from(`${prefix}${String(at).padStart(8, '0')}`)
const numbersBelow = (length: number): number[] => Array.from({ length }, (_, at) => at)
const smallKeys = 10_000
const pageKeys = 500
const warmUpSeconds = 2

/** Returns the report as Markdown. */
export async function benchKv3(options: Kv3BenchOptions, context: BenchContext): Promise<string> {
  const { parts, keys, objects } = options
  const version = /\d+\.\d+\.\d+/.exec(execFileSync('etcd', ['--version'], { encoding: 'utf8' }))?.[0] ?? ''
  if (!version.startsWith('3.5.')) throw new Error(`the etcd in PATH is ${version}, not 3.5: use npm run bench -- kv3`)
  const commands = [etcdCommand, launchedKvd(context.root)]
  const inTurn = async (measure: (peer: Peer) => Promise<number>, rounds = 1): Promise<readonly number[]> => {
    const servers = commands.map((command) => ({ command, found: [] as number[] }))
    for (let round = 1; round <= rounds; round += 1) {
      for (const { command, found } of servers) {
        await using peer = await startPeer(command, context.folder)
        found.push(await measure(peer))
      }
      const [etcd, kvd] = servers.map(({ found }) => found.at(-1)?.toFixed(1))
      context.say(`round ${round}: etcd ${etcd}, kvd ${kvd}`)
    }
    return servers.map(({ found }) => median(found))
  }
  const sections: string[] = []
  const allRates = ratesOf(options)
  const rates = allRates.filter(({ part }) => parts.includes(part))
  if (rates.length > 0) sections.push(await comparePlain(rates, options, context))
  if (parts.includes('tls')) {
    const small = allRates.filter(({ smallCalls }) => smallCalls !== undefined)
    sections.push(await compareOverTls(small, options, context))
  }
  const costs: (readonly string[])[] = []
  const addCost = (title: string, [etcd = 0, kvd = 0]: readonly number[]): void => {
    costs.push([title, etcd.toFixed(0), kvd.toFixed(0), (kvd / etcd).toFixed(2)])
    context.say(`${title}: etcd ${etcd.toFixed(0)}, kvd ${kvd.toFixed(0)}`)
  }
  if (parts.includes('million'))
    addCost(`memory for ${keys} keys of 256 bytes, MB`, await inTurn((peer) => measureMemory(peer, keys)))
  const skipReason = parts.includes('kubernetes') ? kubernetesSkipReason() : undefined
  if (parts.includes('kubernetes') && skipReason === undefined)
    addCost(
      `Kubernetes workload with ${objects} config maps, s`,
      await inTurn((peer) => timeKubernetes(peer, objects), options.rounds),
    )
  if (costs.length > 0) sections.push(table(['', 'etcd', 'kvd', 'ratio'], costs))
  if (skipReason !== undefined) sections.push(`Kubernetes was left out: ${skipReason}.`)
  return [`etcd ${version}; load average ${loadavg()[0]?.toFixed(1)} at the end.`, ...sections].join('\n\n')
}

async function startPeer(command: readonly string[], parent: string): Promise<Peer> {
  const folder = mkdtempSync(join(parent, 'bench-kv3-'))
  const server = await startServer({ command, folder })
  return toPeer(server, folder, { host: server.host, port: server.port })
}

async function startTlsPeer(start: Pick<StartOptions, 'command' | 'separatesHttp'>, parent: string): Promise<Peer> {
  const folder = mkdtempSync(join(parent, 'bench-kv3-'))
  const { options, target } = await secureListener(folder)
  return toPeer(await startServer({ ...start, ...options, folder }), folder, target)
}

function toPeer(server: ServerProcess, folder: string, target: LoadTarget): Peer {
  const { host, port, ca } = target
  const client = createGrpcClient(
    ca === undefined ? { url: `http://${host}:${port}` } : { url: `https://${host}:${port}`, tls: { ca } },
  )
  const close = async (): Promise<void> => {
    await client[Symbol.asyncDispose]()
    await server.stop('SIGKILL')
    rmSync(folder, { recursive: true, force: true })
  }
  return { ...server, folder, target, api: createEtcdApi(client), [Symbol.asyncDispose]: close }
}

function ratesOf({ watchers }: Kv3BenchOptions): readonly Rate[] {
  const { put, range } = etcdMethods
  const keys = numbersBelow(smallKeys).map((at) => keyOf('/small/', at))
  const puts = {
    path: put.path,
    responseBytesMin: 10,
    bodies: keys.map((key) => prefixed(put.request.encode({ key, value: Buffer.alloc(256, 'v') }))),
  }
  const ranges = {
    path: range.path,
    responseBytesMin: 256,
    bodies: keys.map((key) => prefixed(range.request.encode({ key }))),
  }
  const rangeEnd = prefixRangeEnd(Buffer.from('/pages/'))
  const pages = {
    path: range.path,
    responseBytesMin: pageKeys * 1024,
    bodies: numbersBelow(4).map((at) =>
      prefixed(range.request.encode({ key: keyOf('/pages/', at * pageKeys), rangeEnd, limit: pageKeys })),
    ),
  }
  const of = (part: Kv3BenchCase, what: string, load: Load): Rate => ({
    part,
    title: `${what}, ${load.connections} × ${load.callsEach} calls`,
    run: ({ target }, seconds) => runLoad(target, load, seconds),
    smallCalls: part === 'page' ? undefined : load,
  })
  const shapes = [
    { connections: 4, callsEach: 64 },
    { connections: 64, callsEach: 1 },
  ]
  return [
    ...shapes.map((shape) => of('range', 'linearizable range', { ...ranges, ...shape })),
    of('page', `page of ${pageKeys} keys of 1 KiB`, { ...pages, connections: 4, callsEach: 1 }),
    ...shapes.map((shape) => of('put', 'put', { ...puts, ...shape })),
    {
      part: 'watch',
      title: `events to ${watchers} watchers`,
      run: (peer, seconds) => fanOut(peer, watchers, seconds),
    },
  ]
}

async function comparePlain(rates: readonly Rate[], options: Kv3BenchOptions, context: BenchContext): Promise<string> {
  await using etcd = await startPeer(etcdCommand, context.folder)
  await using kvd = await startPeer(launchedKvd(context.root), context.folder)
  using bare = await startBareHttp2(context.root)
  for (const peer of [etcd, kvd]) await fillForRates(peer)
  const rows: (readonly string[])[] = []
  for (const rate of rates) {
    const { smallCalls } = rate
    const servers = [etcd, kvd].map((peer) => runnerOf(peer, rate))
    if (smallCalls !== undefined)
      servers.push({ pid: bare.pid, run: (seconds) => runLoad(bare.target, smallCalls, seconds) })
    const [ofEtcd = '', ofKvd = '', ofBare = ''] = await measureInTurns(servers, options)
    rows.push([rate.title, ofEtcd, ofKvd, ofBare])
    context.say(`${rate.title}: etcd ${ofEtcd}; kvd ${ofKvd}`)
  }
  return `${captionOf('Without TLS', options)}\n\n${table(['', 'etcd', 'kvd', 'bare node:http2'], rows)}`
}

/** By default etcd serves gRPC over TLS through Go's HTTP server, which is slower than gRPC's own. */
async function compareOverTls(
  rates: readonly Rate[],
  options: Kv3BenchOptions,
  context: BenchContext,
): Promise<string> {
  await using etcd = await startTlsPeer({ command: etcdCommand }, context.folder)
  await using tunedEtcd = await startTlsPeer({ command: etcdCommand, separatesHttp: true }, context.folder)
  await using kvd = await startTlsPeer({ command: launchedKvd(context.root) }, context.folder)
  const peers = [etcd, tunedEtcd, kvd]
  for (const peer of peers) await fillForRates(peer)
  const rows: (readonly string[])[] = []
  for (const rate of rates) {
    const servers = peers.map((peer) => runnerOf(peer, rate))
    const cells = await measureInTurns(servers, options)
    rows.push([rate.title, ...cells])
    context.say(`${rate.title}, TLS: ${cells.join('; ')}`)
  }
  return `${captionOf('With TLS', options)}\n\n${table(['', 'etcd', 'etcd --listen-client-http-urls', 'kvd'], rows)}`
}

const captionOf = (transport: string, { rounds, seconds }: Kv3BenchOptions): string =>
  `**${transport}: calls a second, and processor time for each. Connections × concurrent calls; 256-byte values; medians of ${rounds} rounds of ${seconds} s**`

type Runner = { readonly pid: number; readonly run: (seconds: number) => Promise<Round> }

const runnerOf = (peer: Peer, { run }: Rate): Runner => ({ pid: peer.pid, run: (seconds) => run(peer, seconds) })

/** Returns one table cell for each server: its rate, its processor time for a call, and its failures if it had any. */
async function measureInTurns(servers: readonly Runner[], { rounds, seconds }: Kv3BenchOptions): Promise<string[]> {
  for (const { run } of servers) await run(warmUpSeconds)
  const found = servers.map((server) => ({
    ...server,
    perSecond: [] as number[],
    cpuMicros: [] as number[],
    failures: 0,
  }))
  for (let round = 1; round <= rounds; round += 1) {
    for (const server of found) {
      const before = readProcessUsage(server.pid).cpuSeconds
      const one = await server.run(seconds)
      server.cpuMicros.push(((readProcessUsage(server.pid).cpuSeconds - before) / one.count) * 1e6)
      server.perSecond.push(one.count / one.seconds)
      server.failures += one.failures
    }
  }
  return found.map(({ perSecond, cpuMicros, failures }) => {
    const cell = `${median(perSecond).toFixed(0)}/s, ${median(cpuMicros).toFixed(1)} µs`
    return failures === 0 ? cell : `${cell}, **${failures} failed**`
  })
}

async function startBareHttp2(
  root: string,
): Promise<Disposable & { readonly pid: number; readonly target: LoadTarget }> {
  const child = fork(join(root, 'tools/bench/dist/bare-http2.js'))
  const [{ address, port }] = await once(child, 'message')
  return { pid: child.pid ?? 0, target: { host: address, port }, [Symbol.dispose]: () => void child.kill() }
}

async function fillForRates({ api }: Peer): Promise<void> {
  await fill(api, '/small/', smallKeys, 256)
  await fill(api, '/pages/', 4 * pageKeys, 1024)
}

/** Writes keys in transactions of 100. */
function fill(api: EtcdApi, prefix: string, keys: number, valueBytes: number): Promise<void> {
  const value = Buffer.alloc(valueBytes, 'v')
  return forEachConcurrently(numbersBelow(Math.ceil(keys / 100)), async (batch) => {
    const puts = numbersBelow(Math.min(100, keys - batch * 100)).map((at) => ({
      key: keyOf(prefix, batch * 100 + at),
      value,
    }))
    await api.txn({ success: puts.map((requestPut) => ({ requestPut })) })
  })
}

const watchersPerStream = 100

/** Puts one key again and again, each time after all its watchers have the event before. Counts the events. */
async function fanOut({ target, api }: Peer, watchers: number, seconds: number): Promise<Round> {
  const { watch } = etcdMethods
  const key = Buffer.from('/watched')
  const create = prefixed(watch.request.encode({ createRequest: { key } }))
  let [received, expected] = [0, watchers]
  let wake = (): void => undefined
  let fail = (_: Error): void => undefined
  const allReceived = (): Promise<void> =>
    new Promise((resolve, reject) => {
      wake = resolve
      fail = reject
      if (received >= expected) resolve()
    })
  const connections: LoadConnection[] = []
  for (let left = watchers; left > 0; left -= watchersPerStream) {
    const connection = await LoadConnection.open(target, watch.path)
    connections.push(connection)
    const onData = countMessages(() => {
      received += 1
      if (received === expected) wake()
    })
    const body = Buffer.concat(numbersBelow(Math.min(left, watchersPerStream)).map(() => create))
    connection.call(body, { onData, onEnd: () => fail(new Error('the server has ended a watch')) })
  }
  await allReceived()
  const startMs = performance.now()
  while (performance.now() - startMs < seconds * 1000) {
    expected += watchers
    await api.put({ key, value: Buffer.alloc(256, 'v') })
    await allReceived()
  }
  const tookSeconds = (performance.now() - startMs) / 1000
  for (const connection of connections) connection[Symbol.dispose]()
  return { count: received - watchers, failures: 0, seconds: tookSeconds }
}

/** Calls back at the end of each message of a stream's bytes. */
function countMessages(onMessage: () => void): (bytes: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0)
  return (chunk) => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    let at = 0
    while (bytes.length - at >= 5 && bytes.length - at >= 5 + bytes.readUInt32BE(at + 1)) {
      at += 5 + bytes.readUInt32BE(at + 1)
      onMessage()
    }
    rest = bytes.subarray(at)
  }
}

/** The resident memory, in MB, right after the keys were written. */
async function measureMemory({ api, pid }: Peer, keys: number): Promise<number> {
  await fill(api, '/many/', keys, 256)
  const key = Buffer.from('/many/')
  const { count } = await api.range({ key, rangeEnd: prefixRangeEnd(key), countOnly: true })
  if (count !== keys) throw new Error(`${count} of ${keys} keys were stored`)
  return readProcessUsage(pid).rssBytes / 1e6
}

/** The time, in seconds, from the start of the control plane to the end of the workload. */
async function timeKubernetes({ clientUrl, folder }: Peer, size: number): Promise<number> {
  const startMs = performance.now()
  await using plane = await startControlPlane([clientUrl], folder)
  await runWorkload(plane, { size })
  return (performance.now() - startMs) / 1000
}
