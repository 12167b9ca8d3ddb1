/** Detects new routes on a host, by running `ip monitor` in its namespace. */
import { spawn } from 'node:child_process'
import type { Namespace } from '@cluster/lab/overlay'
import { BenchError } from '../errors.ts'

export type RouteWatch = AsyncDisposable & {
  /**
   * Resolves with the `performance.now()` at which the route to `destination` appears. Call it before the route is
   * added.
   */
  readonly whenRoute: (destination: string) => Promise<number>
  /** Resolves with the time at which `count` more routes with a gateway have appeared. */
  readonly whenRoutes: (count: number) => Promise<number>
}

const withinMs = 60_000

/** Starts `ip monitor route` in the namespace, and resolves once it reports changes. */
export async function watchRoutes(network: Namespace): Promise<RouteWatch> {
  const [file, args] = network.inside(['ip', '-rcvbuf', String(2 ** 24), 'monitor', 'route'])
  const child = spawn(file, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const ended = new Promise<void>((resolve) => child.once('close', () => resolve()))
  const awaited = new Map<string, (atMs: number) => void>()
  let counted = 0
  let target = Number.POSITIVE_INFINITY
  let whenTarget: (atMs: number) => void = () => undefined
  let rest = ''
  child.stdout.setEncoding('utf8').on('data', (chunk: string) => {
    const atMs = performance.now()
    const lines = (rest + chunk).split('\n')
    rest = lines.pop() ?? ''
    for (const line of lines) {
      const destination = /^(\S+) via /.exec(line)?.[1]
      if (destination === undefined) continue
      awaited.get(destination)?.(atMs)
      awaited.delete(destination)
      counted += 1
      if (counted === target) whenTarget(atMs)
    }
  })
  // `ip monitor` prints nothing when it is ready, so a test route is added and deleted until the monitor reports it.
  await network.ip(['link add watched type veth peer name watcher', 'link set watched up', 'link set watcher up'])
  const begun = new Promise<number>((resolve) => awaited.set('198.18.0.0/24', resolve))
  let hasBegun = false
  void begun.then(() => {
    hasBegun = true
  })
  while (!hasBegun) {
    const route = '198.18.0.0/24 via 198.18.0.1 dev watched onlink'
    await network.ip([`route replace ${route}`, `route del ${route}`])
  }
  await network.ip(['link del watched'])
  return {
    whenRoute: (destination) =>
      inTime(destination, (resolve) => {
        awaited.set(destination, resolve)
      }),
    whenRoutes: (count) =>
      inTime(`${count} routes`, (resolve) => {
        counted = 0
        target = count
        whenTarget = resolve
      }),
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      await ended
    },
  }
}

function inTime(what: string, ask: (resolve: (atMs: number) => void) => void): Promise<number> {
  return new Promise((resolve, reject) => {
    const late = setTimeout(
      () => reject(new BenchError('bench/machine-ended', `no route within ${withinMs / 1000} s: ${what}`)),
      withinMs,
    )
    ask((atMs) => {
      clearTimeout(late)
      resolve(atMs)
    })
  })
}
