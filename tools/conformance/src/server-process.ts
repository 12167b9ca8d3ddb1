/** A running store for a test or a measurement: ours or etcd, with etcd's flags, on free loopback ports. */

import { spawn } from 'node:child_process'
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { freePort } from '@cluster/testing/support/free-port'

export type ServerProcess = AsyncDisposable & {
  readonly pid: number
  readonly clientUrl: string
  readonly peerUrl: string
  readonly host: string
  readonly port: number
  readonly dataDirectory: string
  /** The server's standard error output so far. */
  readonly log: () => string
  /** Sends SIGTERM or the given signal, and waits for the process to exit. */
  readonly stop: (signal?: NodeJS.Signals) => Promise<void>
  readonly hasEnded: () => boolean
}

export type StartOptions = {
  /** The program and its first arguments; etcd's flags follow. */
  readonly command: readonly string[]
  /** Holds the data directory and the log. A later start with the same folder reuses them. */
  readonly folder: string
  readonly flags?: readonly string[]
  /** Additional client URLs to listen on. */
  readonly alsoListen?: readonly string[]
  /** Serves gRPC only at `alsoListen`, and names `clientUrl` in `--listen-client-http-urls`. */
  readonly separatesHttp?: boolean
  readonly startLimitMs?: number
  /** Default: a cluster of one member. */
  readonly cluster?: {
    /** The peer URL of each member. */
    readonly peerUrls: readonly string[]
    /** This member's index in `peerUrls`. */
    readonly at: number
  }
  /**
   * The readiness condition; default `writable`. `published` avoids requests that count as reads in the store's stats.
   */
  readonly until?: 'writable' | 'published'
}

/** The commands that start Debian's etcd 3.4 with its v2 API, and the built kvd; `root` is the repository root. */
export const etcdCommand: readonly string[] = ['etcd', '--enable-v2']
export const kvdCommand = (root: string): readonly string[] => [process.execPath, join(root, 'apps/kvd/dist/kvd.cjs')]

/**
 * A long election timeout for a single kvd, which elects itself at once anyway. The write timeout and the `/health`
 * timeout (one second) grow with it, so a busy disk does not trigger them.
 */
export const soloTimeoutFlags: readonly string[] = ['--election-timeout', '50000']

/** A long election timeout for cluster members, so that a busy machine does not cause elections. */
export const clusterTimeoutFlags: readonly string[] = ['--election-timeout', '5000']

/** Starts all members of a cluster, each in a folder of its own below `folder`: `n0`, `n1`, … */
export async function startCluster(
  count: number,
  { folder, ...options }: Omit<StartOptions, 'cluster'>,
): Promise<readonly ServerProcess[]> {
  const peerUrls: string[] = []
  while (peerUrls.length < count) peerUrls.push(`http://127.0.0.1:${await freePort()}`)
  const starting = peerUrls.map((_, at) =>
    startServer({ ...options, folder: join(folder, `n${at}`), cluster: { peerUrls, at } }),
  )
  const started = await Promise.allSettled(starting)
  const servers = started.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []))
  if (servers.length === count) return servers
  await Promise.all(servers.map(({ stop }) => stop()))
  throw started.find((one) => one.status === 'rejected')?.reason
}

/** Starts a server and waits until it is ready (see `until`). Members are named `n0`, `n1` and so on. */
export async function startServer({
  command,
  folder,
  flags = [],
  alsoListen = [],
  separatesHttp = false,
  cluster,
  startLimitMs = 240_000,
  until = 'writable',
}: StartOptions): Promise<ServerProcess> {
  const [program = '', ...first] = command
  const script = first.find((part) => part.endsWith('.cjs'))
  if (script !== undefined && !existsSync(script)) throw new Error(`${script} is not there: npm run build`)
  ensureDirectory(folder)
  const port = await freePort()
  const { peerUrls, at } = cluster ?? { peerUrls: [`http://127.0.0.1:${await freePort()}`], at: 0 }
  const name = `n${at}`
  const clientUrl = `http://127.0.0.1:${port}`
  const peerUrl = peerUrls[at] ?? ''
  const dataDirectory = join(folder, `${name}.data`)
  const logFile = join(folder, 'log')
  const listening = separatesHttp
    ? ['--listen-client-urls', alsoListen.join(), '--listen-client-http-urls', clientUrl]
    : ['--listen-client-urls', [clientUrl, ...alsoListen].join()]
  const own = [
    ...['--name', name, '--data-dir', dataDirectory],
    ...[...listening, '--advertise-client-urls', clientUrl],
    ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
    ...['--initial-cluster', peerUrls.map((url, one) => `n${one}=${url}`).join()],
  ]
  const output = openSync(logFile, 'a')
  const child = spawn(program, [...first, ...own, ...flags], { stdio: ['ignore', 'ignore', output] })
  closeSync(output)
  let hasEnded = false
  const ended = new Promise<void>((resolve) => {
    child.once('error', () => resolve())
    child.once('exit', () => resolve())
  }).then(() => {
    hasEnded = true
  })
  const log = (): string => readFileSync(logFile, 'utf8')
  const stop = async (signal: NodeJS.Signals = 'SIGTERM'): Promise<void> => {
    child.kill(signal)
    const late = setTimeout(() => child.kill('SIGKILL'), 10_000)
    await ended
    clearTimeout(late)
  }
  const startMs = performance.now()
  while (!(await isReady(clientUrl, until))) {
    const waitedMs = performance.now() - startMs
    if (hasEnded || waitedMs > startLimitMs) {
      await stop('SIGKILL')
      throw new Error(`${program} did not become ready:\n${log().trimEnd().split('\n').slice(-8).join('\n')}`)
    }
    // On a busy host, frequent probes would take more processor time than the start itself.
    await new Promise((resolve) => setTimeout(resolve, Math.min(20 + waitedMs / 8, 250)))
  }
  return {
    pid: child.pid ?? 0,
    clientUrl,
    peerUrl,
    host: '127.0.0.1',
    port,
    dataDirectory,
    log,
    stop,
    hasEnded: () => hasEnded,
    [Symbol.asyncDispose]: () => stop(),
  }
}

/**
 * A server is ready when the auth API answers, the member is published and the cluster version is set. For `writable`,
 * a quorum read must succeed too.
 */
async function isReady(clientUrl: string, until: 'writable' | 'published'): Promise<boolean> {
  const ok = async (path: string): Promise<string | undefined> => {
    const answer = await fetch(`${clientUrl}${path}`, { signal: AbortSignal.timeout(10_000) })
    const text = await answer.text()
    return answer.ok || answer.status === 404 ? text : undefined
  }
  try {
    if ((await ok('/v2/auth/enable')) === undefined) return false
    const members = await ok('/v2/members')
    if (members === undefined || !/"clientURLs":\["/.test(members) || /"clientURLs":\[\]/.test(members)) return false
    // Setting the cluster version is the last write of a server's start-up.
    if (/"etcdcluster":"not_decided"/.test((await ok('/version')) ?? '')) return false
    return until === 'published' || (await ok('/v2/keys/not-there?quorum=true')) !== undefined
  } catch {
    return false
  }
}
