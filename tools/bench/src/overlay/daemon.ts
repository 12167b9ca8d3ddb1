/** Starts, times and stops the built flanneld on a host of an overlay lab. */
import { type ChildProcess, spawn } from 'node:child_process'
import { closeSync, openSync, readFileSync, statSync, watch } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { type OverlayHost, overlayStoreUrl } from '@cluster/lab/overlay'
import { BenchError } from '../errors.ts'
import { type ProcessUsage, readProcessUsage } from '../process-usage.ts'

/** A network in the lab's store and the host that takes part in it. */
export type FlanneldSetup = {
  readonly host: OverlayHost
  /** The key prefix of the network. */
  readonly prefix: string
  /** Public address of the host. */
  readonly publicIp: string
  /** The repository root. */
  readonly root: string
}

export type RunningFlanneld = {
  /** The value of `performance.now()` just before the process was spawned. */
  readonly startedMs: number
  /** The value of `performance.now()` when the subnet file appeared. */
  readonly subnetFileMs: number
  readonly readUsage: () => ProcessUsage
  /** Sends SIGTERM and waits for the exit. Devices, routes and the lease remain. */
  readonly stop: () => Promise<void>
}

const subnetFileWithinMs = 30_000

/** Starts flanneld, and resolves when it has written the subnet file. Error: `bench/machine-ended`. */
export async function startFlanneld(seat: FlanneldSetup): Promise<RunningFlanneld> {
  const { subnetFile } = seat.host
  const logFile = `${subnetFile}.bench.log`
  const fresh = watchFile(subnetFile)
  const startedMs = performance.now()
  const child = startInside(seat, [programOf(seat), ...flagsOf(seat)], logFile)
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()))
  const stop = async (): Promise<void> => {
    child.kill('SIGTERM')
    await ended
  }
  const late = setTimeout(() => child.kill('SIGKILL'), subnetFileWithinMs)
  const subnetFileMs = await Promise.race([fresh.replaced, ended.then(() => undefined)])
  clearTimeout(late)
  fresh.close()
  const { pid } = child
  if (subnetFileMs === undefined || pid === undefined) {
    const lastLines = readFileSync(logFile, 'utf8').trimEnd().split('\n').slice(-5).join('\n')
    throw new BenchError('bench/machine-ended', `flanneld wrote no subnet file:\n${lastLines}`)
  }
  return { startedMs, subnetFileMs, readUsage: () => readProcessUsage(pid), stop }
}

/** The baseline: milliseconds to start and run an empty Node program in the host's namespace. */
export async function timeEmptyNodeStart(seat: FlanneldSetup): Promise<number> {
  const startedMs = performance.now()
  const child = startInside(seat, ['-e', '0'], '/dev/null')
  await new Promise<void>((resolve) => child.once('exit', () => resolve()))
  return performance.now() - startedMs
}

/** Removes everything that flanneld created, including its lease. */
export async function cleanUp({ host, prefix, publicIp, root }: FlanneldSetup): Promise<void> {
  const words = ['cleanup', '--release-lease', '--public-ip', publicIp]
  const { code, stderr } = await host.network.run([
    ...[process.execPath, programOf({ root }), ...words],
    ...flagsOf({ host, prefix }),
  ])
  if (code !== 0) throw new BenchError('bench/machine-ended', `flanneld cleanup failed: ${stderr.trim()}`)
}

const programOf = ({ root }: Pick<FlanneldSetup, 'root'>): string => join(root, 'apps/flanneld/dist/flanneld.cjs')

const flagsOf = ({ host, prefix }: Pick<FlanneldSetup, 'host' | 'prefix'>): readonly string[] => [
  `--etcd-endpoints=${overlayStoreUrl}`,
  `--etcd-prefix=${prefix}`,
  `--subnet-file=${host.subnetFile}`,
]

/** Each wrapper execs the next program, so the child's PID ends up being Node's. */
function startInside({ host }: FlanneldSetup, args: readonly string[], logFile: string): ChildProcess {
  const [file, words] = host.network.inside([process.execPath, ...args])
  const output = openSync(logFile, 'w')
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('FLANNELD_')))
  // The child is killed if this process dies.
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', file, ...words], { stdio: ['ignore', output, output], env })
  closeSync(output)
  return child
}

/** Detects when the file at `path` is created or replaced. */
function watchFile(path: string): { readonly replaced: Promise<number>; readonly close: () => void } {
  const nodeOf = (): number => statSync(path, { throwIfNoEntry: false })?.ino ?? 0
  const before = nodeOf()
  const watcher = watch(dirname(path))
  const replaced = new Promise<number>((resolve) => {
    watcher.on('change', (_, name) => {
      const nowMs = performance.now()
      if (name === basename(path) && ![0, before].includes(nodeOf())) resolve(nowMs)
    })
  })
  return { replaced, close: () => watcher.close() }
}
